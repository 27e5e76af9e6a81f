#pragma once

#include <curl/curl.h>

#include <chrono>
#include <iosfwd>
#include <memory>
#include <optional>
#include <roost/exception.hpp>
#include <roost/session.hpp>
#include <vector>

namespace roost::detail {

struct request {
  std::string method;
  std::string path;
  std::vector<std::string> headers = {};
  std::optional<std::string> body = {};
  /// Replaces `body`, for data that may not fit in memory.
  std::istream* upload = nullptr;
};

/// A timeout in seconds that has started to run.
class deadline {
 public:
  explicit deadline(double timeout) : timeout_(timeout) {}
  /// Returns the time that is left, but no more than `most`.
  int left_ms(int most) const;
  bool has_passed() const { return left_ms(1) == 0; }

 private:
  double timeout_;
  std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
};

/// One HTTP request, whose response is received only as fast as it is read. Reading throws if the request has failed.
class response {
 public:
  response(const endpoint& where, request what);
  response(const response&) = delete;
  response& operator=(const response&) = delete;
  ~response();

  std::string read_all();
  void copy_to(std::ostream& out);
  /// Reads from an endless stream. Returns nothing at the deadline.
  std::optional<std::string> read_line(const deadline& until);

 private:
  void receive(const deadline& until);
  void throw_if_failed() const;
  long status() const;

  request request_;
  std::string address_;
  std::string buffer_;
  std::optional<CURLcode> result_;
  std::unique_ptr<curl_slist, decltype(&curl_slist_free_all)> headers_{nullptr, curl_slist_free_all};
  std::unique_ptr<CURLM, decltype(&curl_multi_cleanup)> multi_{nullptr, curl_multi_cleanup};
  std::unique_ptr<CURL, decltype(&curl_easy_cleanup)> easy_{nullptr, curl_easy_cleanup};
};

/// Percent-encodes a path segment or a query value.
std::string escape(const std::string& text);

json parse_reply(const std::string& text);

/// Returns a local path as the daemon needs it.
std::string absolute_path(const std::string& path);

/// Prints the warnings of a reply.
void warn(const std::vector<std::string>& warnings);

/// Converts a reply with an `error` field, or any other reply with a failing HTTP status.
exception exception_from(const std::string& reply, long status);

/// Pauses before the next attempt. Rethrows a failure that no restart explains, or that has lasted too long.
void pause_or_throw(const exception& failure, int failures);

}  // namespace roost::detail
