# Real services on the directories of followers.
if(TARGET quorumfs)
    qfs_bats_test(services/services ${CMAKE_CURRENT_SOURCE_DIR}/services.bats mount 1200)
    qfs_bats_test(services/etc ${CMAKE_CURRENT_SOURCE_DIR}/etc.bats cluster 1800)
    qfs_bats_test(services/recipes ${CMAKE_CURRENT_SOURCE_DIR}/recipes.bats cluster 900)
    qfs_bats_test(services/boot ${CMAKE_CURRENT_SOURCE_DIR}/boot.bats cluster 1800)
    qfs_bats_test(services/locks ${CMAKE_CURRENT_SOURCE_DIR}/locks.bats cluster 1800)
    qfs_bats_test(services/patch_day ${CMAKE_CURRENT_SOURCE_DIR}/patch_day.bats cluster 1800)
endif()
