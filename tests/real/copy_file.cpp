// copy_file FROM TO: copies a file with the C++ library that it is built with.
#include <filesystem>
#include <iostream>

int main(int argc, char **argv)
{
    if (argc != 3)
        return 2;
    std::error_code error;
    if (std::filesystem::copy_file(argv[1], argv[2], error))
        return 0;
    std::cerr << "copy_file: " << error.message() << '\n';
    return 1;
}
