# PkgConfig::RAFT is libraft 0.15. Other releases have other struct layouts and another format on the wire.

# On a system without that release, libraft.sh has unpacked it beside the builds. The scripts name their folder in BUILD_DIR.
set(places ${PROJECT_SOURCE_DIR}/build/libraft)
if(DEFINED ENV{BUILD_DIR})
    list(PREPEND places $ENV{BUILD_DIR}/libraft)
endif()
find_path(RAFT_UNPACKED libraft.a PATHS ${places} NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH)
if(RAFT_UNPACKED)
    add_library(PkgConfig::RAFT INTERFACE IMPORTED GLOBAL)
    target_include_directories(PkgConfig::RAFT INTERFACE ${RAFT_UNPACKED}/include)
    set(RAFT_CFLAGS -isystem${RAFT_UNPACKED}/include)
    set(RAFT_ARCHIVE ${RAFT_UNPACKED}/libraft.a)
    set(QFS_STATIC_RAFT ON)
else()
    pkg_check_modules(RAFT QUIET IMPORTED_TARGET GLOBAL raft)
    if(NOT RAFT_VERSION MATCHES "^0\\.15(\\.|$)")
        set(found none)
        if(RAFT_FOUND)
            set(found ${RAFT_VERSION})
        endif()
        unset(RAFT_FOUND CACHE) # look again next time
        message(FATAL_ERROR "quorumfs needs raft from 0.15, below 0.16, but found ${found}. On Debian, \"examples/quickstart.sh packages\" "
            "provides libraft-dev of Debian 12. For other systems see \"Install\" in fs/manual/guide.md")
    endif()
    # Only Debian 12 gives this release to who installs the program. Elsewhere it is a part of the program.
    find_library(RAFT_ARCHIVE libraft.a HINTS ${RAFT_LIBRARY_DIRS})
    set(static_raft OFF)
    if(RAFT_ARCHIVE AND EXISTS /etc/os-release)
        file(STRINGS /etc/os-release bookworm REGEX "^VERSION_CODENAME=bookworm")
        if(NOT bookworm)
            set(static_raft ON)
        endif()
    endif()
    option(QFS_STATIC_RAFT "Link libraft into the program" ${static_raft})
endif()

if(QFS_STATIC_RAFT)
    find_library(LZ4_LIBRARY NAMES lz4 liblz4.so.1 REQUIRED) # libraft needs it
    set_target_properties(PkgConfig::RAFT PROPERTIES INTERFACE_LINK_LIBRARIES "${RAFT_ARCHIVE};${LZ4_LIBRARY};PkgConfig::LIBUV")
endif()
