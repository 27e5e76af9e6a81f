#pragma once

#include <chrono>
#include <iosfwd>
#include <map>
#include <memory>
#include <optional>
#include <roost/session.hpp>
#include <vector>

namespace roost::job {

/// SAGA's states. A queued or held job counts as `Running`; see `job::get_state_detail`.
enum class state { New, Running, Suspended, Done, Canceled, Failed };

/// What to run. Only `executable` is required.
struct description {
  std::string executable;
  std::vector<std::string> arguments;
  std::map<std::string, std::string> environment;
  /// A subdirectory of the sandbox.
  std::string working_directory;
  /// The number of units, each on its own machine.
  int number_of_processes = 1;
  /// The cores of each unit.
  int threads_per_process = 1;
  /// The memory of all units together, in MiB.
  std::optional<std::int64_t> total_physical_memory;
  std::optional<std::chrono::seconds> wall_time_limit;
  /// The names of the machines that may run the job.
  std::vector<std::string> candidate_hosts;

  // The rest are not part of SAGA.

  std::string name;
  /// An expression that machines must satisfy.
  std::string requirements;
  /// The GPUs of each unit.
  int gpus = 0;
  /// The local folder that `here` and `input_files` refer to.
  std::string directory = ".";
  /// Runs the job in `directory`, or in a copy of it.
  bool here = false;
  /// Local files, directories and patterns to copy into the sandbox.
  std::vector<std::string> input_files;
  /// Patterns of the files that `job::download` fetches.
  std::vector<std::string> output_files;
  /// The volumes that the job's programs may open.
  std::vector<std::string> volumes;
  std::map<std::string, std::string> secrets;
  /// Any other fields of a job file. They are merged over the ones above.
  json fields = json::object();
  /// Runs an array in a copy of `directory`, and puts each element's results in `results_directory/ITEM` there.
  std::string results_directory;
};

/// A handle to a job. Copies refer to the same job, and destroying them leaves it running.
class job {
 public:
  /// Submits a `New` job, and returns once it is stored. No other thread may use the job meanwhile.
  void run();
  /// Returns whether the job has ended within `timeout` seconds. It keeps waiting while the daemon restarts.
  bool wait(double timeout = wait_forever) const;
  /// Asks the job to stop. Use `wait` to learn when it has.
  void cancel() const { act("cancel"); }
  void suspend() const { act("suspend"); }
  void resume() const { act("resume"); }
  void hold() const { act("hold"); }
  void release() const { act("release"); }
  void checkpoint() const { act("checkpoint"); }
  void migrate() const { act("migrate"); }
  /// Sends a signal, such as `USR1`, to all running units.
  void signal(const std::string& name) const { act("signal", {{"signal", name}}); }

  std::string get_job_id() const;
  state get_state() const;
  /// Returns roost's own state, such as `queued` or `timeout`.
  std::string get_state_detail() const;
  /// Returns nothing until the job has ended.
  std::optional<int> get_exit_code() const;
  /// Returns everything that the grid knows about the job, including its units, times and `reason`.
  json get_attributes() const;

  /// Returns the standard output so far.
  std::string get_stdout() const;
  std::string get_stderr() const;
  /// Copies both streams to `out`, from their start until the job ends.
  void follow(std::ostream& out) const;

  /// Returns the names of the files that the job wrote.
  std::vector<std::string> list_files() const;
  std::string read_file(const std::string& name) const;
  /// Saves the `output_files`, or the changes of a job that ran `here`, in a local directory. Returns their paths.
  std::vector<std::string> download(const std::string& directory) const;
  /// Merges the changes of a job that ran `here` into the folder that it was sent from.
  std::vector<std::string> download() const { return fetch(json::object()); }

  /// Returns the `settings`, `variables`, `inputs` and `results` in which another job differs. With `patch`, they
  /// include the changed lines of text files.
  json diff(const job& other, bool patch = false) const;
  /// Compares the job with a local folder.
  json diff(const std::string& directory, bool patch = false) const;

 private:
  friend class service;
  job(session grid, std::string id, json request);
  std::string route(const std::string& rest) const;
  void act(const std::string& action, const json& body = json::object()) const;
  std::vector<std::string> fetch(const json& body) const;
  json compare(const json& body) const;

  session session_;
  std::shared_ptr<std::string> id_;
  json request_;
};

/// Creates and finds jobs.
class service {
 public:
  explicit service(session grid) : session_(std::move(grid)) {}

  /// Returns a `New` job, which `job::run` submits.
  job create_job(const description& what) const;
  /// Submits a shell command, to any machine or to the one named `host`.
  job run_job(const std::string& command_line, const std::string& host = "") const;
  /// Finds a job by its id, a prefix of it or its number.
  job get_job(const std::string& id) const;
  /// Returns the ids of the grid's unfinished jobs, newest first.
  std::vector<std::string> list() const;
  /// Returns your ended jobs whose files have not been fetched, oldest first.
  std::vector<job> unfetched() const;
  /// Returns the `job` that wrote a local file, its `changedInputs`, and whether it `isCurrent`.
  json origin(const std::string& path) const;

 private:
  session session_;
};

}  // namespace roost::job
