cmake_minimum_required(VERSION 3.16)
project(roost_bench LANGUAGES CXX)

# The JSON header takes most of the compiler's time, so the library is one translation unit.
set(CMAKE_UNITY_BUILD ON)
set(CMAKE_UNITY_BUILD_BATCH_SIZE 0)
add_subdirectory(../../clients/cpp library)
add_executable(client client.cpp)
target_link_libraries(client PRIVATE roost::roost)
