#include <algorithm>
#include <istream>
#include <roost/filesystem.hpp>

#include "http.hpp"

namespace roost::filesystem {
namespace {

constexpr const char* binary_type = "Content-Type: application/octet-stream";

/// Returns a range such as `0-99`, cut to what the daemon's numbers can express.
std::string byte_range(std::int64_t from, std::uint64_t count) {
  const auto length = static_cast<std::int64_t>(std::min(count, std::uint64_t{1} << 48));
  return std::to_string(from) + "-" + std::to_string(from + length - 1);
}

}  // namespace

entry::entry(session grid, const std::string& url) : session_(std::move(grid)) {
  const std::string scheme = "roost://";
  const bool has_scheme = url.rfind(scheme, 0) == 0;
  const std::string rest = url.substr(has_scheme ? scheme.size() : 0);
  const auto end = has_scheme ? rest.find('/') : rest.find(":/");
  if (end == 0 || end == std::string::npos)
    throw exception(error::BadParameter, "USAGE", "expected VOLUME:/PATH or roost://VOLUME/PATH, got " + url);
  volume_ = rest.substr(0, end);
  path_ = rest.substr(has_scheme ? end : end + 1);
}

bool entry::exists() const {
  try {
    query("entry");
    return true;
  } catch (const exception& failure) {
    if (failure.get_code() != "ENOENT" && failure.get_code() != "ENOTDIR") throw;
    return false;
  }
}

bool entry::is_dir() const { return query("entry").at("type") == "directory"; }

void entry::copy(const std::string& target) const {
  change({{"type", "copy"}, {"from", path_}, {"to", path_in_volume(target)}});
}

void entry::move(const std::string& target) {
  const std::string to = path_in_volume(target);
  change({{"type", "rename"}, {"from", path_}, {"to", to}});
  path_ = to;
}

void entry::remove() const { session_.call("DELETE", contents_route()); }

void entry::remove_all() const {
  const std::string route = "/xfs/volumes/" + detail::escape(volume_) + "/removals";
  for (bool is_done = false; !is_done;) is_done = session_.call("POST", route, {{"path", path_}}).at("isDone");
}

void entry::upload(const std::string& local) const {
  const json request = {{"from", detail::absolute_path(local)}, {"to", get_url()}};
  detail::warn(session_.call("POST", "/volumes/upload", request).at("warnings"));
}

void entry::download(const std::string& local) const {
  const json request = {{"from", get_url()}, {"to", detail::absolute_path(local)}};
  detail::warn(session_.call("POST", "/volumes/download", request).at("warnings"));
}

json entry::query(const std::string& what, const std::string& more) const {
  const std::string route = "/xfs/volumes/" + detail::escape(volume_) + "/" + what;
  return session_.call("GET", route + "?path=" + detail::escape(path_) + more);
}

void entry::change(const json& what) const {
  session_.call("POST", "/xfs/volumes/" + detail::escape(volume_) + "/changes", what);
}

std::string entry::contents_route() const {
  return "/xfs/files/" + detail::escape(volume_) + "/" + detail::escape(path_);
}

std::string entry::path_in_volume(const std::string& url) const {
  const entry other(session_, url);
  if (other.volume_ == volume_) return other.path_;
  throw exception(error::BadParameter, "USAGE", url + " is not in volume " + volume_ + "; use read_all and write_all");
}

file::file(session grid, const std::string& url, int mode) : entry(std::move(grid), url), mode_(mode) {
  if (mode & (Create | Truncate | Append)) mode_ |= Write;
  if (mode & Create) {
    try {
      const detail::request create{"PUT", contents_route(), {binary_type, "If-None-Match: *"}, ""};
      detail::response(session_.get_endpoint(), create).read_all();
      return;
    } catch (const exception& failure) {
      if (failure.get_error() != error::AlreadyExists || (mode & Exclusive)) throw;
    }
  }
  if (is_dir()) throw exception(error::BadParameter, "EISDIR", url + " is a directory");
  if (mode & Truncate) change({{"type", "set"}, {"path", path_}, {"sizeBytes", 0}});
}

std::int64_t file::get_size() const { return query("entry").at("sizeBytes"); }

std::string file::read(std::size_t count) {
  require_mode(Read);
  if (count == 0) return "";
  try {
    const detail::request part{"GET", contents_route(), {"Range: bytes=" + byte_range(position_, count)}};
    std::string bytes = detail::response(session_.get_endpoint(), part).read_all();
    position_ += static_cast<std::int64_t>(bytes.size());
    return bytes;
  } catch (const exception& failure) {
    if (failure.get_code() != "HTTP_416") throw;
    return "";
  }
}

void file::write(const std::string& bytes) {
  require_mode(Write);
  if (bytes.empty()) return;
  const bool appends = (mode_ & Append) != 0;
  detail::request part{appends ? "POST" : "PATCH", contents_route(), {binary_type}, bytes};
  if (!appends) part.headers.push_back("Content-Range: bytes " + byte_range(position_, bytes.size()) + "/*");
  const json written = detail::parse_reply(detail::response(session_.get_endpoint(), std::move(part)).read_all());
  position_ = appends ? written.at("sizeBytes").get<std::int64_t>() : position_ + static_cast<std::int64_t>(bytes.size());
}

std::int64_t file::seek(std::int64_t offset, seek_mode whence) {
  const std::int64_t base = whence == seek_mode::Start ? 0 : whence == seek_mode::Current ? position_ : get_size();
  if (offset < -base) throw exception(error::BadParameter, "USAGE", "cannot seek before the start of " + get_url());
  return position_ = base + offset;
}

void file::read_all(std::ostream& out) const {
  require_mode(Read);
  detail::response(session_.get_endpoint(), {"GET", contents_route()}).copy_to(out);
}

void file::write_all(std::istream& in) const {
  require_mode(Write);
  // A file that failed to open would otherwise look empty.
  if (!in) throw exception(error::BadParameter, "FILE_UNREADABLE", "the stream for " + get_url() + " is not readable");
  detail::response(session_.get_endpoint(), {"PUT", contents_route(), {binary_type}, {}, &in}).read_all();
}

void file::require_mode(int wanted) const {
  if (mode_ & wanted) return;
  throw exception(error::IncorrectState, "USAGE",
                  get_url() + " was opened without the flag " + (wanted == Read ? "Read" : "Write"));
}

directory::directory(session grid, const std::string& url, int mode) : entry(std::move(grid), url) {
  try {
    if (mode & Create) change({{"type", "make-directory"}, {"path", path_}});
  } catch (const exception& failure) {
    if (failure.get_error() != error::AlreadyExists || (mode & Exclusive)) throw;
  }
  if (!is_dir()) throw exception(error::BadParameter, "ENOTDIR", url + " is not a directory");
}

std::vector<std::string> directory::list() const {
  std::vector<std::string> names;
  for (;;) {
    const json page = query("names", names.empty() ? "" : "&after=" + detail::escape(names.back()));
    for (const json& name : page.at("names")) names.push_back(name);
    if (page.at("isWhole")) return names;
  }
}

file directory::open(const std::string& name, int mode) const { return {session_, get_url() + "/" + name, mode}; }

directory directory::open_dir(const std::string& name, int mode) const {
  return {session_, get_url() + "/" + name, mode};
}

}  // namespace roost::filesystem
