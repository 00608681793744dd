# The preset `portable`: a program that has Debian's libraries linked in and needs nothing but glibc,
# and the target `tarball`, which packs it. The target `package` then makes a .deb and an .rpm of it.
set(QFS_GLIBC 2.34)
set(QFS_PLATFORM linux-${CMAKE_SYSTEM_PROCESSOR})

# qfs_link_in(PREFIX ARCHIVE:PACKAGE...): PkgConfig::PREFIX stands for these archives from now on.
function(qfs_link_in prefix)
    set(files)
    foreach(pair IN LISTS ARGN)
        string(REPLACE ":" ";" pair ${pair})
        list(GET pair 0 name)
        list(GET pair 1 package)
        find_library(ARCHIVE_OF_${name} lib${name}.a)
        if(NOT ARCHIVE_OF_${name})
            message(FATAL_ERROR "the portable program needs lib${name}.a and there is none: apt-get install ${package}")
        endif()
        list(APPEND files ${ARCHIVE_OF_${name}})
    endforeach()
    set_target_properties(PkgConfig::${prefix} PROPERTIES INTERFACE_LINK_LIBRARIES "${files};m")
endfunction()

qfs_link_in(FUSE3 fuse3:libfuse3-dev)
qfs_link_in(LIBUV uv_a:libuv1-dev)
qfs_link_in(SQLITE3 sqlite3:libsqlite3-dev)
qfs_link_in(OPENSSL crypto:libssl-dev)
qfs_link_in(TLS ssl:libssl-dev crypto:libssl-dev)
qfs_link_in(PROTOBUFC protobuf-c:libprotobuf-c-dev)
qfs_link_in(XXHASH xxhash:libxxhash-dev)
qfs_link_in(INIH inih:libinih-dev)
qfs_link_in(JSONC json-c:libjson-c-dev)
qfs_link_in(ARCHIVE archive:libarchive-dev)
qfs_link_in(NGHTTP2 nghttp2:libnghttp2-dev)
qfs_link_in(HTTP_PARSER http_parser:libhttp-parser-dev)
qfs_link_in(CRYPT crypt:libcrypt-dev)

add_library(qfs_portable OBJECT ${PROJECT_SOURCE_DIR}/fs/mount/host/portable.c)
target_link_libraries(qfs_portable PRIVATE qfs_flags PkgConfig::ARCHIVE)
target_link_options(qfs_portable INTERFACE LINKER:--wrap=libarchive_load,--wrap=__archive_write_entry_filetype_unsupported,--wrap=arc4random,--wrap=arc4random_buf)
target_link_libraries(quorumfs PRIVATE qfs_portable)

# The packages that have the licences of these libraries.
set(QFS_LINKED_IN libfuse3-3 libuv1 libsqlite3-0 libssl3 libprotobuf-c1 libxxhash0 libinih1 libjson-c5 libarchive13
    libnghttp2-14 libhttp-parser2.9 libcrypt1)

if(QFS_STATIC)
    include(${CMAKE_CURRENT_LIST_DIR}/static.cmake)
endif()
execute_process(COMMAND ${CMAKE_CURRENT_LIST_DIR}/licences.sh ${PROJECT_BINARY_DIR} ${PROJECT_VERSION} ${RAFT_FOLDER} ${QFS_LINKED_IN}
    COMMAND_ERROR_IS_FATAL ANY)
install(DIRECTORY ${PROJECT_BINARY_DIR}/licences DESTINATION ${CMAKE_INSTALL_DOCDIR})

add_custom_target(tarball
    COMMAND ${CMAKE_CURRENT_LIST_DIR}/tarball.sh ${PROJECT_BINARY_DIR} quorumfs-${PROJECT_VERSION}-${QFS_PLATFORM} ${QFS_GLIBC}
    DEPENDS quorumfs VERBATIM)

# What the LGPL asks to be offered beside the tarball. libraft's linking exception asks for no source.
add_custom_target(sources
    COMMAND ${CMAKE_CURRENT_LIST_DIR}/sources.sh ${PROJECT_BINARY_DIR} ${PROJECT_VERSION} libfuse3-dev libcrypt-dev libc6-dev
    VERBATIM)
