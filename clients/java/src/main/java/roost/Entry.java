package roost;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import roost.RoostException.Kind;

/** A name in a volume, written {@code VOLUME:/PATH} or {@code roost://VOLUME/PATH}, without percent-encoding. */
public sealed class Entry permits File, Directory {
  private static final Pattern URL = Pattern.compile("(?:roost://([\\w-]+)|([\\w-]+):)(/.*)", Pattern.DOTALL);

  /** How to open a file or directory. */
  public enum Flag {
    CREATE,
    EXCLUSIVE,
    TRUNCATE,
    APPEND,
    WRITE
  }

  final Session session;
  final String volume;
  String path;

  public Entry(Session session, String url) {
    Matcher parts = URL.matcher(url);
    if (!parts.matches()) throw invalid("expected VOLUME:/PATH or roost://VOLUME/PATH, got " + url);
    this.session = session;
    this.volume = parts.group(1) == null ? parts.group(2) : parts.group(1);
    this.path = parts.group(3);
  }

  public String getUrl() {
    return volume + ":" + path;
  }

  public boolean exists() {
    try {
      query("entry", "");
      return true;
    } catch (RoostException failure) {
      if (!List.of("ENOENT", "ENOTDIR").contains(failure.getCode())) throw failure;
      return false;
    }
  }

  public boolean isDir() {
    return query("entry", "").get("type").asString().equals("directory");
  }

  /** Copies a file within its volume. */
  public void copy(String target) {
    change(Map.of("type", "copy", "from", path, "to", pathInVolume(target)));
  }

  /** Renames the entry within its volume. */
  public void move(String target) {
    String to = pathInVolume(target);
    change(Map.of("type", "rename", "from", path, "to", to));
    path = to;
  }

  /** Removes a file or an empty directory. */
  public void remove() {
    session.call("DELETE", contentsRoute(), null);
  }

  /** Removes the entry and everything below it, without following links. A failure keeps the earlier removals. */
  public void removeAll() {
    for (boolean isDone = false; !isDone; ) {
      Json step = session.call("POST", "/xfs/volumes/" + volume + "/removals", Map.of("path", path));
      isDone = step.get("isDone").asBoolean();
    }
  }

  /** Copies a local file or directory to this name, or into it if it is a directory, like {@code roost fs put -r}. */
  public void upload(Path local) {
    transfer("upload", local.toAbsolutePath().toString(), getUrl());
  }

  /** Copies the entry to a local name, or into it if it is a directory, like {@code roost fs get -r}. */
  public void download(Path local) {
    transfer("download", getUrl(), local.toAbsolutePath().toString());
  }

  Json query(String what, String more) {
    return session.get("/xfs/volumes/" + volume + "/" + what + "?path=" + Session.escape(path) + more);
  }

  void change(Map<String, Object> what) {
    session.call("POST", "/xfs/volumes/" + volume + "/changes", what);
  }

  String contentsRoute() {
    return "/xfs/files/" + volume + "/" + Session.escape(path);
  }

  /** Applies {@code CREATE} and {@code EXCLUSIVE}. Returns whether the entry is new. */
  static boolean create(List<Flag> flags, Runnable creation) {
    if (!flags.contains(Flag.CREATE)) return false;
    try {
      creation.run();
      return true;
    } catch (RoostException failure) {
      if (failure.getKind() != Kind.ALREADY_EXISTS || flags.contains(Flag.EXCLUSIVE)) throw failure;
      return false;
    }
  }

  static RoostException invalid(String message) {
    return new RoostException(Kind.BAD_PARAMETER, "USAGE", message);
  }

  private void transfer(String direction, String from, String to) {
    Session.warn(session.call("POST", "/volumes/" + direction, Map.of("from", from, "to", to)).get("warnings"));
  }

  private String pathInVolume(String url) {
    Entry other = new Entry(session, url);
    if (other.volume.equals(volume)) return other.path;
    throw invalid(url + " is not in volume " + volume + "; use readAll and writeAll");
  }
}
