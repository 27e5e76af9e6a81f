#pragma once

#include <cstdint>
#include <iosfwd>
#include <roost/session.hpp>
#include <vector>

namespace roost::filesystem {

/// How to open a file or directory. Combine them with `|`.
enum flags : int { Create = 8, Exclusive = 16, Truncate = 128, Append = 256, Read = 512, Write = 1024, ReadWrite = 1536 };

enum class seek_mode { Start, Current, End };

/// A name in a volume, written `VOLUME:/PATH` or `roost://VOLUME/PATH`. The path is not percent-encoded.
class entry {
 public:
  entry(session grid, const std::string& url);

  std::string get_url() const { return volume_ + ":" + path_; }
  bool exists() const;
  bool is_dir() const;
  /// Copies a file within its volume.
  void copy(const std::string& target) const;
  /// Renames the entry within its volume.
  void move(const std::string& target);
  /// Removes a file or an empty directory.
  void remove() const;
  /// Removes the entry and everything below it, without following links. A failure keeps the earlier removals.
  void remove_all() const;
  /// Copies a local file or directory to this name, or into it if it is a directory, like `roost fs put -r`.
  void upload(const std::string& local) const;
  /// Copies the entry to a local name, or into it if it is a directory, like `roost fs get -r`.
  void download(const std::string& local) const;

 protected:
  json query(const std::string& what, const std::string& more = "") const;
  void change(const json& what) const;
  std::string contents_route() const;

  session session_;
  std::string volume_;
  std::string path_;

 private:
  std::string path_in_volume(const std::string& url) const;
};

/// A file with a position. Nothing is buffered: each write is one atomic, durable request, so write in large pieces.
class file : public entry {
 public:
  file(session grid, const std::string& url, int mode = Read);

  std::int64_t get_size() const;
  /// Reads up to `count` bytes. Returns an empty string at the end.
  std::string read(std::size_t count);
  void write(const std::string& bytes);
  /// Returns the new position.
  std::int64_t seek(std::int64_t offset, seek_mode whence = seek_mode::Start);

  /// Streams the whole file to `out`.
  void read_all(std::ostream& out) const;
  /// Atomically replaces the whole file with the rest of `in`.
  void write_all(std::istream& in) const;

 private:
  void require_mode(int wanted) const;

  int mode_;
  std::int64_t position_ = 0;
};

class directory : public entry {
 public:
  directory(session grid, const std::string& url, int mode = Read);

  /// Returns the names of the entries, sorted.
  std::vector<std::string> list() const;
  file open(const std::string& name, int mode = Read) const;
  directory open_dir(const std::string& name, int mode = Read) const;
};

}  // namespace roost::filesystem
