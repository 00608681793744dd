# The man pages, made of the Markdown in this folder. A new page is one more line in this list.
set(pages
    tree.md:quorumfs.5
    guide.md:quorumfs.7
    command.md:quorumfs.8
    etcd.md:quorumfs-etcd.7
    concepts.md:quorumfs-concepts.7
    tokens.md:quorumfs-tokens.7
    follow.md:quorumfs-follow.7
    failures.md:quorumfs-failures.7
    rare.md:quorumfs-rare.7
    releases.md:quorumfs-releases.7
)

find_program(LOWDOWN lowdown)
if(NOT LOWDOWN)
    message(FATAL_ERROR "quorumfs needs the program lowdown and there is none: apt-get install lowdown")
endif()

# A link names the page that it leads to, so each page depends on the titles of all.
list(TRANSFORM pages REPLACE ":.*" "" OUTPUT_VARIABLE sources)
list(TRANSFORM pages REPLACE ".*:" "" OUTPUT_VARIABLE outputs)
set(here ${CMAKE_CURRENT_SOURCE_DIR})
foreach(source page IN ZIP_LISTS sources outputs)
    add_custom_command(OUTPUT ${page}
        COMMAND ${here}/man.sh ${LOWDOWN} ${PROJECT_VERSION} ${here}/${source} ${page}
        DEPENDS ${sources} man.sh layout.awk VERBATIM)
    string(REGEX MATCH "[0-9]$" section ${page})
    install(FILES ${CMAKE_CURRENT_BINARY_DIR}/${page} DESTINATION ${CMAKE_INSTALL_MANDIR}/man${section})
endforeach()
install(FILES mount.fuse.quorumfs.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)

add_custom_target(manual DEPENDS ${outputs})
add_dependencies(quorumfs manual) # `--target quorumfs` is enough for `cmake --install`
