# PkgConfig::RAFT is the system's libraft if that is a tested release. raft_step differs even between
# those, and the guard knows their faults. Otherwise it is Debian 13's, linked into the program.
set(tested_releases 0.22.0 0.22.1)

function(qfs_refuse_raft found)
    list(JOIN tested_releases " or " wanted)
    unset(RAFT_FOUND CACHE) # look again next time
    message(FATAL_ERROR "quorumfs needs libraft ${wanted}, but found ${found}. Install libraft-dev (Debian 13, Ubuntu), "
        "raft-devel (Fedora) or raft (Arch), or see fs/package/README.md. ${ARGN}")
endfunction()

pkg_check_modules(RAFT QUIET raft)
if(RAFT_VERSION IN_LIST tested_releases AND NOT QFS_PORTABLE)
    pkg_check_modules(RAFT REQUIRED IMPORTED_TARGET GLOBAL raft)
    set(QFS_STATIC_RAFT OFF)
    return()
endif()

qfs_unpack(RAFT libraft 0.22)
if(NOT EXISTS ${RAFT_FOLDER}/libraft.a AND RAFT_FOUND)
    qfs_refuse_raft(${RAFT_VERSION} "${RAFT_ERRORS}")
elseif(NOT EXISTS ${RAFT_FOLDER}/libraft.a)
    qfs_refuse_raft(none "${RAFT_ERRORS}")
endif()
if(NOT EXISTS ${RAFT_FOLDER}/raft.pc OR NOT EXISTS ${RAFT_FOLDER}/include/raft.h)
    message(FATAL_ERROR "This copy of libraft is incomplete. Remove it, and configure again:\n ${RAFT_FOLDER}")
endif()
qfs_version_of(${RAFT_FOLDER}/raft.pc RAFT_VERSION)
if(NOT RAFT_VERSION IN_LIST tested_releases)
    qfs_refuse_raft(${RAFT_VERSION} "To fetch it again, remove:\n ${RAFT_FOLDER}")
endif()
message(STATUS "Using libraft ${RAFT_VERSION} in ${RAFT_FOLDER}")
add_library(PkgConfig::RAFT INTERFACE IMPORTED GLOBAL)
target_link_libraries(PkgConfig::RAFT INTERFACE ${RAFT_FOLDER}/libraft.a)
# For all targets, since one that found the header of the system's release would have other structs.
include_directories(SYSTEM ${RAFT_FOLDER}/include)
set(RAFT_CFLAGS -isystem${RAFT_FOLDER}/include)
set(QFS_STATIC_RAFT ON)
