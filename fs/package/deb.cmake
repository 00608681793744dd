# What `cpack -G DEB` makes: a package of what `cmake --install` installs. finish.cmake arranges that as Debian wants it.
set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_CONTACT "quorumfs maintainers <maintainers@quorumfs.invalid>") # .invalid: there is no address
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION admin)
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "small directory tree that is the same on several machines")
set(CPACK_PACKAGE_DESCRIPTION "Configuration, service addresses, leader records: what one keeps in etcd,
as a mounted file system. A file is a key, its content is the value, and
closing a file after writing it is one atomic, durable, replicated put.
Locks, leases, transactions, watches and old revisions are files, too.")

# dpkg-shlibdeps finds the libraries, each from some release on. But even releases of libraft with one soname have other structs.
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_DEPENDS "fuse3, libarchive13 (>= 3.6)") # the program loads it by itself, so dpkg-shlibdeps does not see it
if(NOT QFS_STATIC_RAFT)
    string(APPEND CPACK_DEBIAN_PACKAGE_DEPENDS ", libraft0 (>= ${RAFT_VERSION}), libraft0 (<< ${RAFT_VERSION}.0)")
endif()
if(QFS_PORTABLE)
    set(CPACK_DEBIAN_PACKAGE_DEPENDS fuse3)
endif()
set(CPACK_DEBIAN_PACKAGE_SUGGESTS "attr, inotify-tools, python3, rsync, sqlite3") # for the examples
if(QFS_BUILT_USING) # cpack has no variable for this field, so it follows the value of another one
    list(JOIN QFS_BUILT_USING ", " built_using)
    string(APPEND CPACK_DEBIAN_PACKAGE_SUGGESTS "\nStatic-Built-Using: ${built_using}")
endif()

set(CPACK_QFS_STATIC_RAFT ${QFS_STATIC_RAFT}) # for finish.cmake
set(CPACK_QFS_LLHTTP_FOLDER ${LLHTTP_FOLDER})

# The unit names the program by its path. So the prefix must be the real one while files are installed, and the staging directory DESTDIR.
set(CPACK_SET_DESTDIR ON)
set(CPACK_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_CURRENT_LIST_DIR}/finish.cmake)

# After the package has come, has changed or is gone.
set(scripts ${PROJECT_BINARY_DIR}/package)
foreach(script postinst postrm)
    configure_file(${CMAKE_CURRENT_LIST_DIR}/maintainer.sh ${scripts}/${script} COPYONLY)
endforeach()
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA ${scripts}/postinst ${scripts}/postrm)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)

if(QFS_PORTABLE)
    list(APPEND CPACK_GENERATOR RPM)
    include(${CMAKE_CURRENT_LIST_DIR}/rpm.cmake)
endif()
include(CPack)
