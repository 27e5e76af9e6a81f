cmake_minimum_required(VERSION 3.16)
project(roost VERSION 0.5.0 DESCRIPTION "Client library for roost grids" LANGUAGES CXX)

include(CMakePackageConfigHelpers)
include(GNUInstallDirs)

find_package(CURL 7.66 REQUIRED)
find_package(nlohmann_json 3.7 REQUIRED)

add_library(roost
  src/endpoint.cpp src/exception.cpp src/filesystem.cpp src/http.cpp src/job.cpp
  src/objects.cpp src/resource.cpp src/session.cpp src/topic.cpp)
add_library(roost::roost ALIAS roost)
set_target_properties(roost PROPERTIES POSITION_INDEPENDENT_CODE ON)
target_compile_features(roost PUBLIC cxx_std_17)
target_include_directories(roost PUBLIC
  $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>
  $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
target_link_libraries(roost PUBLIC nlohmann_json::nlohmann_json PRIVATE CURL::libcurl)

set(package_dir ${CMAKE_INSTALL_LIBDIR}/cmake/roost)
# Each release keeps the API of the earlier ones, so a project that asks for 0.1 accepts this one.
write_basic_package_version_file(roost-config-version.cmake COMPATIBILITY SameMajorVersion)
install(TARGETS roost EXPORT roost-targets)
install(DIRECTORY include/ TYPE INCLUDE)
install(EXPORT roost-targets NAMESPACE roost:: DESTINATION ${package_dir})
install(FILES roost-config.cmake ${CMAKE_CURRENT_BINARY_DIR}/roost-config-version.cmake DESTINATION ${package_dir})
