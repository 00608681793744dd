# The man pages, made of the Markdown in this folder. A new page is one more line in this list.
set(pages
    tree.md:quorumfs.5
    control.md:quorumfs-control.5
    guide.md:quorumfs.7
    command.md:quorumfs.8
    command-tree.md:quorumfs-tree-commands.8
    command-follow.md:quorumfs-follow-commands.8
    command-token.md:quorumfs-token-commands.8
    etcd.md:quorumfs-etcd.7
    etcd-api.md:quorumfs-etcd-api.7
    settings.md:quorumfs-settings.5
    metrics.md:quorumfs-metrics.7
    daemon.md:quorumfs-daemon.7
    tutorial.md:quorumfs-tutorial.7
    tour.md:quorumfs-tour.7
    concepts.md:quorumfs-concepts.7
    keys.md:quorumfs-keys.7
    history.md:quorumfs-history.7
    locks.md:quorumfs-locks.7
    readers.md:quorumfs-readers.7
    production.md:quorumfs-production.7
    troubleshooting.md:quorumfs-troubleshooting.7
    tokens.md:quorumfs-tokens.7
    follow.md:quorumfs-follow.7
    kubernetes.md:quorumfs-kubernetes.7
    failures.md:quorumfs-failures.7
    rare.md:quorumfs-rare.7
    releases.md:quorumfs-releases.7
)

find_program(LOWDOWN lowdown)
if(NOT LOWDOWN)
    message(FATAL_ERROR "quorumfs needs the program lowdown and there is none: apt-get install lowdown")
endif()

# The files that have the program's tables, behind the headers whose macros these use.
set(tables
    fs/cmd/rows.h fs/common/settings/opts.h
    fs/cmd/rows_machine.c fs/cmd/rows_cluster.c fs/cmd/rows_files.c
    fs/common/settings/opts.c fs/cmd/help.c store/state/setting.c
    fs/common/report/series.c fs/mount/control/metrics.c fs/etcd/admin/metrics.c fs/etcd/wire/route.c
)
list(TRANSFORM tables PREPEND ${PROJECT_SOURCE_DIR}/)
set(here ${CMAKE_CURRENT_SOURCE_DIR})
add_custom_command(OUTPUT tables.txt
    COMMAND ${here}/tables.sh tables.txt "${CMAKE_C_COMPILER} ${CMAKE_C_COMPILER_ARG1}" ${tables}
    DEPENDS ${tables} tables.sh tables.awk VERBATIM)

# A link names the page that it leads to, so each page depends on the titles of all.
list(TRANSFORM pages REPLACE ":.*" "" OUTPUT_VARIABLE sources)
list(TRANSFORM pages REPLACE ".*:" "" OUTPUT_VARIABLE outputs)
foreach(source page IN ZIP_LISTS sources outputs)
    add_custom_command(OUTPUT ${page}
        COMMAND ${here}/man.sh ${LOWDOWN} ${PROJECT_VERSION} ${here}/${source} tables.txt ${page}
        DEPENDS ${sources} ${CMAKE_CURRENT_BINARY_DIR}/tables.txt man.sh expand.awk layout.awk VERBATIM)
    string(REGEX MATCH "[0-9]$" section ${page})
    install(FILES ${CMAKE_CURRENT_BINARY_DIR}/${page} DESTINATION ${CMAKE_INSTALL_MANDIR}/man${section})
endforeach()
install(FILES mount.fuse.quorumfs.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)

add_custom_target(manual DEPENDS ${outputs})
add_dependencies(quorumfs manual) # `--target quorumfs` is enough for `cmake --install`
