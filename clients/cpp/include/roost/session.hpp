#pragma once

#include <nlohmann/json.hpp>
#include <string>

namespace roost {

using json = nlohmann::json;

/// Timeouts are in seconds, as in SAGA. A negative one never expires.
inline constexpr double wait_forever = -1.0;

/// Where the API is, as `roost serve api env` prints it: a Unix socket, or else a URL with its token.
struct endpoint {
  std::string socket;
  std::string url;
  std::string token;

  /// Finds the job's socket inside a job, and otherwise the daemon that the `roost` command uses.
  static endpoint discover();
};

/// A connection to a grid, as the member who runs this program. Copies are cheap, and threads can share one.
class session {
 public:
  session();
  explicit session(endpoint where);

  /// Calls any JSON route of the API, such as `call("GET", "/nodes")`.
  json call(const std::string& method, const std::string& path, const json& body = nullptr) const;

  /// Returns the `offer` of a build, its `state` here and what is `running`. The owner accepts it with `roost upgrade`.
  json upgrade_offer() const { return call("GET", "/upgrade"); }

  const endpoint& get_endpoint() const noexcept { return endpoint_; }

 private:
  endpoint endpoint_;
};

}  // namespace roost
