// The work of ../interfaces.ts through the C++ library.

#include <filesystem>
#include <fstream>
#include <iostream>
#include <roost/roost.hpp>

namespace volume = roost::filesystem;

int main(int count, char** words) {
  const roost::session grid;
  const std::string verb = words[1], name = count > 2 ? words[2] : "", top = "bench:/" + name;
  if (verb == "run") {
    roost::job::description what;
    what.executable = "/bin/sh";
    what.arguments = {"-c", name};
    what.here = true;
    if (count > 3) what.fields["array"] = words[3];
    auto job = roost::job::service(grid).create_job(what);
    job.run();
    job.wait();
    job.download();
  } else if (verb == "ps") {
    for (const auto& id : roost::job::service(grid).list()) std::cout << id << '\n';
  } else if (verb == "list") {
    const volume::directory folder(grid, top);
    for (const auto& directory : folder.list())
      for (const auto& file : folder.open_dir(directory).list()) std::cout << file << '\n';
  } else if (verb == "remove") {
    volume::entry(grid, top).remove_all();
  } else if (std::filesystem::is_directory(name)) {
    const volume::entry folder(grid, top);
    verb == "put" ? folder.upload(name) : folder.download("copy");
  } else if (verb == "put") {
    std::ifstream contents(name);
    volume::file(grid, top, volume::Create).write_all(contents);
  } else {
    std::ofstream contents("copy");
    volume::file(grid, top).read_all(contents);
  }
}
