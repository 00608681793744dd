# Machines that get only their part of the tree.
if(TARGET quorumfs)
    foreach(name parts worlds faults watchers ways tokens requests followers plain lives)
        qfs_bats_test(parts/${name} ${CMAKE_CURRENT_SOURCE_DIR}/${name}.bats cluster 1800)
    endforeach()
    qfs_basic_tests(parts/tokens)
endif()
