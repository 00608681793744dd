# The preset `static`: the portable program with glibc linked in, too. The linker warns of each function
# that would load a name service. static.c keeps them from that.
target_sources(qfs_portable PRIVATE ${PROJECT_SOURCE_DIR}/fs/mount/host/static.c)
target_link_options(qfs_portable INTERFACE -static-pie
    LINKER:--wrap=getpwuid,--wrap=getpwuid_r,--wrap=getpwnam,--wrap=getpwnam_r,--wrap=getgrnam,--wrap=getgrnam_r,--wrap=getgrouplist)
string(APPEND QFS_PLATFORM -static)
