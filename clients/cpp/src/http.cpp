#include "http.hpp"

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <iostream>

namespace roost::detail {
namespace {

// No exception may pass through libcurl, so both callbacks abort the transfer instead.

std::size_t on_data(char* data, std::size_t, std::size_t count, void* buffer) try {
  static_cast<std::string*>(buffer)->append(data, count);
  return count;
} catch (...) {
  return 0;
}

std::size_t on_upload(char* data, std::size_t, std::size_t count, void* stream) try {
  const auto read = static_cast<std::istream*>(stream)->rdbuf()->sgetn(data, static_cast<std::streamsize>(count));
  return static_cast<std::size_t>(read);
} catch (...) {
  return CURL_READFUNC_ABORT;
}

}  // namespace

int deadline::left_ms(int most) const {
  if (!(timeout_ >= 0)) return most;
  const std::chrono::duration<double> passed = std::chrono::steady_clock::now() - start_;
  return static_cast<int>(std::clamp<double>(std::ceil((timeout_ - passed.count()) * 1000), 0, most));
}

response::response(const endpoint& where, request what)
    : request_(std::move(what)), address_(where.socket.empty() ? where.url : where.socket) {
  static const CURLcode initialised = curl_global_init(CURL_GLOBAL_DEFAULT);
  multi_.reset(curl_multi_init());
  easy_.reset(curl_easy_init());
  if (initialised != CURLE_OK || !multi_ || !easy_)
    throw exception(error::NoSuccess, "INTERNAL", "cannot initialise libcurl");

  CURL* easy = easy_.get();
  const std::string url = (where.socket.empty() ? where.url : "http://roost/v1") + request_.path;
  if (where.socket.empty())
    request_.headers.push_back("Authorization: Bearer " + where.token);
  else
    curl_easy_setopt(easy, CURLOPT_UNIX_SOCKET_PATH, where.socket.c_str());
  for (const auto& header : request_.headers) headers_.reset(curl_slist_append(headers_.release(), header.c_str()));
  curl_easy_setopt(easy, CURLOPT_URL, url.c_str());
  curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, request_.method.c_str());
  curl_easy_setopt(easy, CURLOPT_HTTPHEADER, headers_.get());
  // A proxy from the environment would see the token.
  curl_easy_setopt(easy, CURLOPT_PROXY, "");
  curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_data);
  curl_easy_setopt(easy, CURLOPT_WRITEDATA, &buffer_);
  if (request_.upload) {
    curl_easy_setopt(easy, CURLOPT_UPLOAD, 1L);
    curl_easy_setopt(easy, CURLOPT_READFUNCTION, on_upload);
    curl_easy_setopt(easy, CURLOPT_READDATA, request_.upload);
  } else if (request_.body) {
    curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request_.body->size()));
    curl_easy_setopt(easy, CURLOPT_POSTFIELDS, request_.body->data());
  }
  curl_multi_add_handle(multi_.get(), easy);
}

response::~response() { curl_multi_remove_handle(multi_.get(), easy_.get()); }

std::string response::read_all() {
  while (!result_) receive(deadline(wait_forever));
  throw_if_failed();
  return std::move(buffer_);
}

void response::copy_to(std::ostream& out) {
  while (!result_) {
    receive(deadline(wait_forever));
    if (status() >= 300) continue;
    if (!out.write(buffer_.data(), static_cast<std::streamsize>(buffer_.size())).flush())
      throw exception(error::NoSuccess, "OUTPUT_FAILED", "cannot write to the output stream");
    buffer_.clear();
  }
  throw_if_failed();
}

std::optional<std::string> response::read_line(const deadline& until) {
  for (bool is_late = false;; is_late = until.has_passed()) {
    if (const auto end = buffer_.find('\n'); end != std::string::npos && status() < 300) {
      std::string line = buffer_.substr(0, end);
      buffer_.erase(0, end + 1);
      return line;
    }
    if (result_) {
      throw_if_failed();
      throw exception(error::NoSuccess, "CONNECTION_LOST", "the daemon closed the stream");
    }
    if (is_late) return std::nullopt;
    receive(until);
  }
}

void response::receive(const deadline& until) {
  int count = 0;
  CURLMcode code = curl_multi_poll(multi_.get(), nullptr, 0, until.left_ms(1000), nullptr);
  if (code == CURLM_OK) code = curl_multi_perform(multi_.get(), &count);
  if (code != CURLM_OK) throw exception(error::NoSuccess, "INTERNAL", curl_multi_strerror(code), false);
  if (const CURLMsg* done = curl_multi_info_read(multi_.get(), &count)) result_ = done->data.result;
}

void response::throw_if_failed() const {
  if (status() >= 300) throw exception_from(buffer_, status());
  if (result_ == CURLE_COULDNT_CONNECT)
    throw exception(error::NoSuccess, "DAEMON_UNREACHABLE",
                    "no daemon answers at " + address_ + "; start it with `roost up`");
  if (result_ == CURLE_ABORTED_BY_CALLBACK)
    throw exception(error::NoSuccess, "FILE_UNREADABLE", "cannot read from the input stream");
  if (result_ != CURLE_OK)
    throw exception(error::NoSuccess, "CONNECTION_LOST",
                    "the request to " + address_ + " failed: " + curl_easy_strerror(*result_), false);
}

long response::status() const {
  long code = 0;
  curl_easy_getinfo(easy_.get(), CURLINFO_RESPONSE_CODE, &code);
  return code;
}

std::string escape(const std::string& text) {
  const std::unique_ptr<char, decltype(&curl_free)> escaped(
      curl_easy_escape(nullptr, text.c_str(), static_cast<int>(text.size())), curl_free);
  if (!escaped) throw std::bad_alloc();
  return escaped.get();
}

std::string absolute_path(const std::string& path) { return (std::filesystem::current_path() / path).string(); }

void warn(const std::vector<std::string>& warnings) {
  for (const auto& warning : warnings) std::clog << "roost: " + warning + "\n";
}

json parse_reply(const std::string& text) {
  json value = json::parse(text.empty() ? "null" : text, nullptr, false);
  if (value.is_discarded()) throw exception(error::NoSuccess, "MESSAGE_MALFORMED", "the reply is not JSON", false);
  return value;
}

}  // namespace roost::detail
