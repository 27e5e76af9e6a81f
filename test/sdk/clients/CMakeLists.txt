cmake_minimum_required(VERSION 3.16)
project(roost_checks LANGUAGES CXX)

find_package(roost REQUIRED)
add_subdirectory(../../../sdk/cpp/examples examples)
add_executable(checks checks.cpp)
target_link_libraries(checks PRIVATE roost::roost)
