#include <algorithm>
#include <ostream>
#include <roost/job.hpp>

#include "http.hpp"

namespace roost::job {
namespace {

/// The length of one wait request. Each reply shows that the daemon is back after an outage.
constexpr int poll_ms = 60'000;

using detail::absolute_path;
using detail::warn;

std::string where_of(const description& what) {
  std::string hosts;
  for (const auto& host : what.candidate_hosts) hosts += (hosts.empty() ? "Name == " : " || Name == ") + json(host).dump();
  if (hosts.empty() || what.requirements.empty()) return hosts + what.requirements;
  // The newline ends any trailing comment.
  return "(" + what.requirements + "\n) && (" + hosts + ")";
}

json request_of(const description& what) {
  if (what.executable.empty()) throw exception(error::BadParameter, "USAGE", "the job description has no executable");
  json fields = {{"run", what.arguments},
                 {"env", what.environment},
                 {"nodes", what.number_of_processes},
                 {"cores", what.threads_per_process},
                 {"stage", {{"in", what.input_files}, {"out", what.output_files}}}};
  fields["run"].insert(fields["run"].begin(), what.executable);
  if (!what.name.empty()) fields["name"] = what.name;
  if (!what.working_directory.empty()) fields["workdir"] = what.working_directory;
  if (const std::string where = where_of(what); !where.empty()) fields["where"] = where;
  if (what.total_physical_memory)
    fields["memory"] = *what.total_physical_memory * 1024 * 1024 / std::max(1, what.number_of_processes);
  if (what.wall_time_limit) fields["limits"]["time"] = what.wall_time_limit->count();
  if (what.gpus != 0) fields["gpus"] = what.gpus;
  if (what.here) fields["stage"]["here"] = true;
  if (!what.fields.is_null()) fields.merge_patch(what.fields);
  if (!what.results_directory.empty())
    fields.merge_patch({{"labels", {{"roost/results", what.results_directory}}}, {"stage", {{"here", "copy"}}}});
  return {{"job", fields},
          {"directory", absolute_path(what.directory)},
          {"volumes", what.volumes},
          {"secrets", what.secrets}};
}

std::vector<std::string> column(const json& rows, const char* name) {
  std::vector<std::string> values;
  for (const json& row : rows) values.push_back(row.at(name));
  return values;
}

json jobs_from(const session& grid, const std::string& path) {
  const json reply = grid.call("GET", path);
  if (reply.at("isWhole") == false || !reply.at("unreached").empty()) warn({"the job list may be incomplete"});
  return reply.at("jobs");
}

}  // namespace

job::job(session grid, std::string id, json request)
    : session_(std::move(grid)), id_(std::make_shared<std::string>(std::move(id))), request_(std::move(request)) {}

void job::run() {
  if (!id_->empty()) throw exception(error::IncorrectState, "CONFLICT", "job " + *id_ + " has already been submitted");
  const json reply = session_.call("POST", "/jobs", request_);
  reply.at("id").get_to(*id_);
  warn(reply.at("warnings"));
}

bool job::wait(double timeout) const {
  const detail::deadline until(timeout);
  int failures = 0;
  do {
    try {
      const std::string path = route("/wait?timeoutMs=" + std::to_string(until.left_ms(poll_ms)));
      if (session_.call("GET", path).contains("endedAtMs")) return true;
      failures = 0;
    } catch (const exception& failure) {
      detail::pause_or_throw(failure, ++failures);
      if (until.has_passed()) throw;
    }
  } while (!until.has_passed());
  return false;
}

std::string job::get_job_id() const {
  if (id_->empty()) throw exception(error::IncorrectState, "CONFLICT", "the job has not been submitted; call run()");
  return *id_;
}

state job::get_state() const {
  if (id_->empty()) return state::New;
  const std::string name = get_state_detail();
  if (name == "done") return state::Done;
  if (name == "cancelled") return state::Canceled;
  if (name == "suspended") return state::Suspended;
  return name == "failed" || name == "timeout" || name == "lost" ? state::Failed : state::Running;
}

std::string job::get_state_detail() const { return get_attributes().at("state"); }

std::optional<int> job::get_exit_code() const {
  const json attributes = get_attributes();
  if (!attributes.contains("exitCode")) return std::nullopt;
  return attributes["exitCode"].get<int>();
}

json job::get_attributes() const { return session_.call("GET", route("")); }

std::string job::get_stdout() const {
  return detail::response(session_.get_endpoint(), {"GET", route("/logs?stream=stdout")}).read_all();
}

std::string job::get_stderr() const {
  return detail::response(session_.get_endpoint(), {"GET", route("/logs?stream=stderr")}).read_all();
}

void job::follow(std::ostream& out) const {
  detail::response(session_.get_endpoint(), {"GET", route("/logs?follow=true")}).copy_to(out);
}

std::vector<std::string> job::list_files() const {
  const json reply = session_.call("GET", route("/files"));
  warn(reply.at("omissions"));
  return column(reply.at("files"), "name");
}

std::string job::read_file(const std::string& name) const {
  return detail::response(session_.get_endpoint(), {"GET", route("/files/" + detail::escape(name))}).read_all();
}

std::vector<std::string> job::download(const std::string& directory) const {
  return fetch({{"to", absolute_path(directory)}});
}

json job::diff(const job& other, bool patch) const { return compare({{"other", other.get_job_id()}, {"patch", patch}}); }

json job::diff(const std::string& directory, bool patch) const {
  return compare({{"directory", absolute_path(directory)}, {"patch", patch}});
}

json job::compare(const json& body) const {
  json reply = session_.call("POST", route("/diff"), body);
  warn(reply.at("omissions"));
  return reply;
}

std::vector<std::string> job::fetch(const json& body) const {
  const json reply = session_.call("POST", route("/download"), body);
  warn(reply.at("warnings"));
  return column(reply.at("files"), "path");
}

std::string job::route(const std::string& rest) const { return "/jobs/" + get_job_id() + rest; }

void job::act(const std::string& action, const json& body) const { session_.call("POST", route("/" + action), body); }

job service::create_job(const description& what) const { return {session_, "", request_of(what)}; }

job service::run_job(const std::string& command_line, const std::string& host) const {
  description what;
  what.executable = "/bin/sh";
  what.arguments = {"-c", command_line};
  if (!host.empty()) what.candidate_hosts = {host};
  job created = create_job(what);
  created.run();
  return created;
}

job service::get_job(const std::string& id) const {
  return {session_, session_.call("GET", "/jobs/" + detail::escape(id)).at("id"), nullptr};
}

std::vector<std::string> service::list() const { return column(jobs_from(session_, "/jobs?limit=20000"), "id"); }

std::vector<job> service::unfetched() const {
  std::vector<job> found;
  for (const json& one : jobs_from(session_, "/jobs?unfetched=true")) found.push_back({session_, one.at("id"), nullptr});
  std::reverse(found.begin(), found.end());
  return found;
}

json service::origin(const std::string& path) const {
  json reply = session_.call("POST", "/jobs/origin", {{"path", absolute_path(path)}});
  warn(reply.at("omissions"));
  return reply;
}

}  // namespace roost::job
