# PkgConfig::LLHTTP is the system's llhttp. Debian 12 has none, so there, and in the portable program,
# Debian 13's is linked in.
pkg_check_modules(LLHTTP QUIET libllhttp>=9.1)
if(LLHTTP_FOUND AND NOT QFS_PORTABLE)
    pkg_check_modules(LLHTTP REQUIRED IMPORTED_TARGET GLOBAL libllhttp>=9.1)
    return()
endif()

qfs_unpack(LLHTTP libllhttp 9.2)
if(NOT EXISTS ${LLHTTP_FOLDER}/libllhttp.a)
    message(FATAL_ERROR "quorumfs needs llhttp 9.1 or newer, and there is none. Install libllhttp-dev (Debian 13, Ubuntu), "
        "llhttp-devel (Fedora) or llhttp (Arch). ${LLHTTP_ERRORS}")
endif()
qfs_version_of(${LLHTTP_FOLDER}/libllhttp.pc LLHTTP_VERSION)
message(STATUS "Using llhttp ${LLHTTP_VERSION} in ${LLHTTP_FOLDER}")
add_library(PkgConfig::LLHTTP INTERFACE IMPORTED GLOBAL)
target_link_libraries(PkgConfig::LLHTTP INTERFACE ${LLHTTP_FOLDER}/libllhttp.a)
target_include_directories(PkgConfig::LLHTTP INTERFACE ${LLHTTP_FOLDER}/include)
set(LLHTTP_CFLAGS -isystem${LLHTTP_FOLDER}/include)
