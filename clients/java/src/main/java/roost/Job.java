package roost;

import java.io.InputStream;
import java.nio.file.Path;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import roost.RoostException.Kind;

/** A handle to a job. Dropping it leaves the job running. */
public final class Job {
  /** The length of one wait request. Each reply shows that the daemon is back after an outage. */
  private static final Duration POLL = Duration.ofMinutes(1);

  /** SAGA's states. A queued or held job counts as running; see {@link Job#getStateDetail}. */
  public enum State {
    NEW,
    RUNNING,
    SUSPENDED,
    DONE,
    CANCELED,
    FAILED
  }

  private final Session session;
  private final Json request;
  private volatile String id;

  Job(Session session, String id, Json request) {
    this.session = session;
    this.id = id;
    this.request = request;
  }

  /** Submits a new job, and returns once it is stored. */
  public synchronized void run() {
    if (id != null) throw new RoostException(Kind.INCORRECT_STATE, "CONFLICT", "job " + id + " is already submitted");
    Json reply = session.call("POST", "/jobs", request);
    id = reply.get("id").asString();
    Session.warn(reply.get("warnings"));
  }

  /** Waits for the job to end, also across a restart of the daemon. */
  public void waitFor() {
    waitFor(ChronoUnit.FOREVER.getDuration());
  }

  /** Returns whether the job has ended within the timeout. */
  public boolean waitFor(Duration timeout) {
    long start = System.nanoTime();
    for (int failures = 0; ; ) {
      Duration left = timeout.minusNanos(System.nanoTime() - start);
      boolean isLast = left.compareTo(POLL) <= 0;
      try {
        long timeoutMs = Math.max(0, (isLast ? left : POLL).toMillis());
        boolean hasEnded = !session.get(route("/wait?timeoutMs=" + timeoutMs)).get("endedAtMs").isNull();
        if (hasEnded || isLast) return hasEnded;
        failures = 0;
      } catch (RoostException failure) {
        if (left.isNegative()) throw failure;
        failure.pauseOrThrow(++failures);
      }
    }
  }

  /** Asks the job to stop. Use {@link #waitFor()} to learn when it has. */
  public void cancel() {
    act("cancel");
  }

  public void suspend() {
    act("suspend");
  }

  public void resume() {
    act("resume");
  }

  public void hold() {
    act("hold");
  }

  public void release() {
    act("release");
  }

  public void checkpoint() {
    act("checkpoint");
  }

  public void migrate() {
    act("migrate");
  }

  /** Sends a signal, such as {@code USR1}, to all running units. */
  public void signal(String name) {
    session.call("POST", route("/signal"), Map.of("signal", name));
  }

  public String getJobId() {
    if (id == null) throw new RoostException(Kind.INCORRECT_STATE, "CONFLICT", "the job is not submitted; call run()");
    return id;
  }

  public State getState() {
    if (id == null) return State.NEW;
    return switch (getStateDetail()) {
      case "done" -> State.DONE;
      case "cancelled" -> State.CANCELED;
      case "suspended" -> State.SUSPENDED;
      case "failed", "timeout", "lost" -> State.FAILED;
      default -> State.RUNNING;
    };
  }

  /** Returns roost's own state, such as {@code queued} or {@code timeout}. */
  public String getStateDetail() {
    return getAttributes().get("state").asString();
  }

  /** Returns nothing until the job has ended. */
  public OptionalInt getExitCode() {
    Json code = getAttributes().get("exitCode");
    return code.isNull() ? OptionalInt.empty() : OptionalInt.of((int) code.asLong());
  }

  /** Returns everything that the grid knows about the job, including its units, times and {@code reason}. */
  public Json getAttributes() {
    return session.get(route(""));
  }

  /** Returns the standard output so far. */
  public String getStdout() {
    return Session.text(session.stream(route("/logs?stream=stdout")));
  }

  public String getStderr() {
    return Session.text(session.stream(route("/logs?stream=stderr")));
  }

  /** Opens both output streams as one, from their start until the job ends. */
  public InputStream follow() {
    return session.stream(route("/logs?follow=true"));
  }

  /** Returns the names of the files that the job wrote. */
  public List<String> listFiles() {
    Json reply = session.get(route("/files"));
    Session.warn(reply.get("omissions"));
    return reply.get("files").column("name");
  }

  public InputStream openFile(String name) {
    return session.stream(route("/files/" + Session.escape(name)));
  }

  /** Saves the output files, or the changes of a job that ran {@code here}, in a local directory. */
  public List<Path> download(Path directory) {
    return fetch(Map.of("to", directory.toAbsolutePath().toString()));
  }

  /** Merges the changes of a job that ran {@code here} into the folder that it was sent from. */
  public List<Path> download() {
    return fetch(Map.of());
  }

  /**
   * Returns the {@code settings}, {@code variables}, {@code inputs} and {@code results} in which another job differs.
   * With {@code patch}, they include the changed lines of text files.
   */
  public Json diff(Job other, boolean patch) {
    return compare(Map.of("other", other.getJobId(), "patch", patch));
  }

  /** Compares the job with a local folder. */
  public Json diff(Path directory, boolean patch) {
    return compare(Map.of("directory", directory.toAbsolutePath().toString(), "patch", patch));
  }

  private List<Path> fetch(Map<String, ?> body) {
    Json reply = session.call("POST", route("/download"), body);
    Session.warn(reply.get("warnings"));
    return reply.get("files").column("path").stream().map(Path::of).toList();
  }

  private Json compare(Map<String, ?> body) {
    Json reply = session.call("POST", route("/diff"), body);
    Session.warn(reply.get("omissions"));
    return reply;
  }

  private void act(String action) {
    session.call("POST", route("/" + action), Map.of());
  }

  private String route(String rest) {
    return "/jobs/" + getJobId() + rest;
  }
}
