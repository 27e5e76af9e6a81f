package roost;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** What to run. Each method sets an attribute and returns this description. */
public final class JobDescription {
  private Json fields = Json.of(Map.of());
  private Path directory = Path.of("");
  private Map<String, String> secrets = Map.of();
  private List<String> hosts = List.of();
  private String results;
  private long totalMemoryMiB;

  public JobDescription(String executable, String... arguments) {
    field("run", Stream.concat(Stream.of(executable), Stream.of(arguments)).toList());
  }

  public JobDescription environment(Map<String, String> variables) {
    return field("env", variables);
  }

  /** Starts the job in a subdirectory of its sandbox. */
  public JobDescription workingDirectory(String path) {
    return field("workdir", path);
  }

  /** Sets the number of units, each on its own machine. */
  public JobDescription numberOfProcesses(int count) {
    return field("nodes", count);
  }

  /** Sets the cores of each unit. */
  public JobDescription threadsPerProcess(int count) {
    return field("cores", count);
  }

  /** Sets the memory of all units together. */
  public JobDescription totalPhysicalMemory(long mebibytes) {
    totalMemoryMiB = mebibytes;
    return this;
  }

  public JobDescription wallTimeLimit(Duration limit) {
    return field("limits", Map.of("time", limit.toMillis() / 1000.0));
  }

  /** Names the machines that may run the job. */
  public JobDescription candidateHosts(String... names) {
    hosts = List.of(names);
    return this;
  }

  // The rest are not part of SAGA.

  public JobDescription name(String name) {
    return field("name", name);
  }

  /** Sets an expression that machines must satisfy. */
  public JobDescription requirements(String expression) {
    return field("where", expression);
  }

  /** Sets the GPUs of each unit. */
  public JobDescription gpus(int count) {
    return field("gpus", count);
  }

  /** Sets the local folder that {@link #here} and {@link #inputFiles} refer to. Default: the current one. */
  public JobDescription directory(Path path) {
    directory = path;
    return this;
  }

  /** Runs the job in the local folder, or in a copy of it. */
  public JobDescription here() {
    return field("stage", Map.of("here", true));
  }

  /** Copies local files, directories and patterns into the sandbox. */
  public JobDescription inputFiles(String... paths) {
    return field("stage", Map.of("in", List.of(paths)));
  }

  /** Sets the patterns of the files that {@link Job#download} fetches. */
  public JobDescription outputFiles(String... patterns) {
    return field("stage", Map.of("out", List.of(patterns)));
  }

  /** Runs an array in a copy of the local folder, and puts each element's results in {@code path/ITEM} there. */
  public JobDescription resultsDirectory(String path) {
    results = path;
    return this;
  }

  /** Names the volumes that the job's programs may open. */
  public JobDescription volumes(String... names) {
    return field("volumes", List.of(names));
  }

  public JobDescription secrets(Map<String, String> variables) {
    secrets = Map.copyOf(variables);
    return this;
  }

  /** Sets any field of a job file, to a value that {@link Json#of} accepts. Maps are merged. */
  public JobDescription field(String name, Object value) {
    fields = with(fields, name, value);
    return this;
  }

  Json toRequest() {
    Json job = fields;
    if (totalMemoryMiB != 0) {
      job = with(job, "memory", (totalMemoryMiB << 20) / Math.max(1, job.get("nodes").orElse(1).asLong()));
    }
    if (results != null) {
      job = with(with(job, "labels", Map.of("roost/results", results)), "stage", Map.of("here", "copy"));
    }
    if (!hosts.isEmpty()) {
      String named = hosts.stream().map(host -> "Name == " + Json.of(host)).collect(Collectors.joining(" || "));
      // The newline ends any trailing comment.
      Json where = job.get("where");
      job = with(job, "where", where.isNull() ? named : "(" + where.asString() + "\n) && (" + named + ")");
    }
    return Json.of(Map.of("job", job, "directory", directory.toAbsolutePath().toString(), "secrets", secrets));
  }

  private static Json with(Json object, String name, Object value) {
    return object.merge(Json.of(Map.of(name, value)));
  }
}
