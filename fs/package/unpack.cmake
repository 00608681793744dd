# Static libraries of Debian 13, for systems whose own are missing or too old.

# qfs_unpack(PREFIX NAME SERIES): sets PREFIX_FOLDER, and lets NAME.sh fill it on Debian. If NAME.a is not
# there then, PREFIX_ERRORS says why. Builds share a folder in build/, or in the BUILD_DIR of the scripts, if it is there.
function(qfs_unpack prefix library series)
    set(name ${library}-${series})
    if(CMAKE_CROSSCOMPILING)
        string(REPLACE aarch64 arm64 architecture ${CMAKE_SYSTEM_PROCESSOR})
        string(REPLACE x86_64 amd64 architecture ${architecture})
        string(APPEND name -${architecture})
    endif()
    foreach(place $ENV{BUILD_DIR} ${PROJECT_SOURCE_DIR}/build ${PROJECT_BINARY_DIR})
        get_filename_component(folder ${place}/${name} ABSOLUTE)
        set(${prefix}_FOLDER ${folder} PARENT_SCOPE)
        if(EXISTS ${folder}/${library}.a)
            return()
        endif()
    endforeach()
    if(EXISTS /etc/debian_version)
        execute_process(COMMAND ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/${library}.sh ${folder} ${architecture} ERROR_VARIABLE errors)
        set(${prefix}_ERRORS "\n ${errors}" PARENT_SCOPE)
    endif()
endfunction()

# qfs_version_of(FILE VARIABLE): the version in such a folder's file for pkg-config.
function(qfs_version_of file variable)
    file(STRINGS ${file} line REGEX "^Version:")
    string(REGEX REPLACE "^Version: *" "" version "${line}")
    set(${variable} "${version}" PARENT_SCOPE)
endfunction()
