# The .rpm of the portable program. It has the files and the maintainer script of the .deb.
set(CPACK_RPM_FILE_NAME RPM-DEFAULT)
set(CPACK_RPM_PACKAGE_ARCHITECTURE ${CMAKE_SYSTEM_PROCESSOR})
set(CPACK_RPM_PACKAGE_LICENSE "Apache-2.0 AND LGPL-2.1-only AND LGPL-3.0-only AND MIT AND BSD-2-Clause AND BSD-3-Clause")
set(CPACK_RPM_PACKAGE_VENDOR "quorumfs maintainers")
set(CPACK_RPM_PACKAGE_DESCRIPTION "${CPACK_PACKAGE_DESCRIPTION}")
set(CPACK_RPM_PACKAGE_AUTOREQPROV no) # it would ask for the interpreters of the examples
set(CPACK_RPM_PACKAGE_REQUIRES "fuse3, glibc >= ${QFS_GLIBC}")
list(JOIN QFS_BUNDLED ", " CPACK_RPM_PACKAGE_PROVIDES)
set(CPACK_PACKAGE_RELOCATABLE OFF)
set(CPACK_RPM_SPEC_MORE_DEFINE "%define _build_id_links none")

# Other packages own these, with other modes.
set(CPACK_RPM_EXCLUDE_FROM_AUTO_FILELIST_ADDITION /usr/sbin /usr/lib/systemd /usr/lib/systemd/system
    /usr/share/bash-completion /usr/share/bash-completion/completions
    /usr/share/fish /usr/share/fish/vendor_completions.d
    /usr/share/zsh /usr/share/zsh/site-functions /usr/share/zsh/vendor-completions
    /usr/share/man /usr/share/man/man5 /usr/share/man/man7 /usr/share/man/man8)

# Where dpkg names the action, rpm says how many versions will be installed afterwards.
file(READ ${scripts}/postrm script)
string(REPLACE "%" "%%" script "${script}")
file(WRITE ${scripts}/scriptlet "[ \"$1\" != 0 ] || set -- remove\n${script}")
set(CPACK_RPM_POST_INSTALL_SCRIPT_FILE ${scripts}/scriptlet)
set(CPACK_RPM_POST_UNINSTALL_SCRIPT_FILE ${scripts}/scriptlet)
