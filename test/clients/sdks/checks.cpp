// Checks what the tour does not. After it has printed a line, the test restarts the daemon and releases the held job.

#undef NDEBUG
#include <cassert>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <roost/roost.hpp>
#include <sstream>

namespace fs = roost::filesystem;
using roost::error;

static bool fails(error kind, const std::function<void()>& work) {
  try {
    work();
    return false;
  } catch (const roost::exception& failure) {
    std::cerr << failure.what() << '\n';
    return failure.get_error() == kind;
  }
}

static void check(const char* held_id) {
  const roost::session grid;
  const roost::job::service jobs(grid);
  assert(fails(error::NoSuccess, [] { roost::session({"./no.sock", "", ""}).call("GET", "/status"); }));
  assert(fails(error::DoesNotExist, [&] { jobs.get_job("zzzz"); }));
  assert(fails(error::BadParameter, [&] { jobs.run_job("\xff"); }));
  assert(fails(error::DoesNotExist, [&] { fs::file(grid, "java:/missing"); }));

  std::string bytes;
  for (int at = 0; at < 3'000'000; ++at) bytes += static_cast<char>(at % 251);
  fs::file large(grid, "roost://java/c++ ü?#%", fs::Create | fs::Read);
  std::stringstream in(bytes), out;
  large.write_all(in);
  large.read_all(out);
  assert(out.str() == bytes);
  large.seek(-2, fs::seek_mode::End);
  assert(large.read(SIZE_MAX) == bytes.substr(bytes.size() - 2));
  assert(fails(error::AlreadyExists, [&] { fs::file(grid, large.get_url(), fs::Create | fs::Exclusive); }));
  assert(fs::file(grid, large.get_url(), fs::Create | fs::Truncate).get_size() == 0);
  large.remove();
  assert(!large.exists());

  roost::job::description what;
  what.executable = "sh";
  what.arguments = {"-c", "echo $A$B > c.txt"};
  what.environment["A"] = "a";
  what.secrets["B"] = "b";
  what.total_physical_memory = 64;
  what.output_files = {"c.txt"};
  auto job = jobs.create_job(what);
  assert(fails(error::IncorrectState, [&] { job.wait(); }));
  job.run();
  assert(job.wait() && job.read_file("c.txt") == "ab\n" && job.download("results").size() == 1);

  roost::job::description copies;
  copies.executable = "cp";
  copies.arguments = {"in", "copy"};
  copies.directory = "cpp-sweep";
  copies.results_directory = "out";
  copies.fields = {{"array", "1-2"}};
  std::filesystem::create_directory(copies.directory);
  std::ofstream("cpp-sweep/in") << "a";
  auto sweep = jobs.create_job(copies);
  sweep.run();
  sweep.wait();
  for (const auto& one : jobs.unfetched())
    if (one.get_job_id() == sweep.get_job_id()) one.download();
  std::ofstream("cpp-sweep/in") << "b";
  const roost::json origin = jobs.origin("cpp-sweep/out/2/copy");
  assert(origin.at("job").get<std::string>().find(sweep.get_job_id()) == 0 && origin.at("isCurrent") == false);
  assert(sweep.diff("cpp-sweep", true).at("inputs").at(0).at("patch").get<std::string>().find("+b") != std::string::npos);
  assert(job.diff(sweep).at("variables").at(0).at("name") == "A");

  assert(grid.upgrade_offer().at("state") == "none");

  const fs::entry stored(grid, "java:/cpp-folder");
  stored.upload("cpp-sweep");
  stored.download("cpp-copy");
  assert(std::ifstream("cpp-copy/out/2/copy").get() == 'a');
  stored.remove_all();
  assert(fails(error::DoesNotExist, [&] { stored.download("cpp-copy"); }));

  const roost::objects shared(grid);
  int attempts = 0;
  shared.transact([&](roost::transaction& change) {
    change.put("c++", change.get("c++", 0).get<int>() + 1);
    if (++attempts == 1) shared.put("c++", 10);
  });
  assert(shared.get("c++")->value == 11 && !shared.list().empty());

  const roost::topic topic(grid, "c++");
  auto messages = topic.subscribe();
  assert(!messages.next(0));
  topic.publish({"a", 1});
  const auto held = jobs.get_job(held_id);
  std::cout << "ready" << std::endl;
  assert(held.wait());
  topic.publish(nullptr);
  assert(messages.next()->at("data").dump() == R"(["a",1])" && messages.next()->at("data").is_null());
}

extern "C" int __real_main(int argc, char** argv);

/// Runs the checks for `tour --check JOB`, and otherwise the tour.
extern "C" int __wrap_main(int argc, char** argv) {
  if (argc != 3 || std::string(argv[1]) != "--check") return __real_main(argc, argv);
  check(argv[2]);
  return 0;
}
