import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import roost.*;
import roost.Entry.Flag;
import roost.RoostException.Kind;

/** The counterpart of checks.cpp. Run it with -ea. */
final class Checks {
  public static void main(String[] args) throws IOException {
    Session grid = new Session();
    JobService jobs = new JobService(grid);
    assert fails(Kind.NO_SUCCESS, () -> new Session(new Endpoint("no.sock", null, null)).call("GET", "/status", null));
    assert fails(Kind.DOES_NOT_EXIST, () -> jobs.getJob("zzzz"));
    assert fails(Kind.BAD_PARAMETER, () -> jobs.createJob(new JobDescription("true").field("coers", 1)).run());
    for (String text : List.of("", "[1,]", "{\"a\" 1}", "01", "\"a", "\"\\x\"", "[".repeat(100_000))) {
      try {
        throw new AssertionError("parsed " + Json.parse(text));
      } catch (IllegalArgumentException refusal) {
        assert refusal.getMessage().contains("offset");
      }
    }

    byte[] bytes = new byte[3_000_000];
    new Random(1).nextBytes(bytes);
    File large = new File(grid, "roost://java/java \u00fc?#%+", Flag.CREATE);
    large.writeAll(new ByteArrayInputStream(bytes));
    assert Arrays.equals(large.readAll().readAllBytes(), bytes);
    assert fails(Kind.ALREADY_EXISTS, () -> new File(grid, large.getUrl(), Flag.CREATE, Flag.EXCLUSIVE));
    assert new File(grid, large.getUrl(), Flag.TRUNCATE).getSize() == 0;
    large.remove();
    assert !large.exists();

    JobDescription description = new JobDescription("sh", "-c", "echo $A$B > j.txt").totalPhysicalMemory(64);
    Job job = jobs.createJob(description.environment(Map.of("A", "a")).secrets(Map.of("B", "b")).outputFiles("j.txt"));
    assert fails(Kind.INCORRECT_STATE, job::waitFor);
    job.run();
    job.waitFor();
    assert Files.readString(job.download(Path.of("results")).get(0)).equals("ab\n");

    Path folder = Files.createDirectory(Path.of("java-sweep"));
    Files.writeString(folder.resolve("in"), "a");
    JobDescription copies = new JobDescription("cp", "in", "copy").directory(folder).field("array", "1-2");
    Job sweep = jobs.createJob(copies.resultsDirectory("out"));
    sweep.run();
    sweep.waitFor();
    for (Job one : jobs.unfetched()) if (one.getJobId().equals(sweep.getJobId())) one.download();
    Files.writeString(folder.resolve("in"), "b");
    Json origin = jobs.origin(folder.resolve("out/2/copy"));
    assert origin.get("job").asString().startsWith(sweep.getJobId()) && !origin.get("isCurrent").asBoolean();
    assert sweep.diff(folder, true).get("inputs").asList().get(0).get("patch").asString().contains("+b");
    assert job.diff(sweep, false).get("variables").asList().get(0).get("name").asString().equals("A");

    assert grid.upgradeOffer().get("state").asString().equals("none");

    Entry stored = new Entry(grid, "java:/java-folder");
    stored.upload(folder);
    stored.download(Path.of("java-copy"));
    assert Files.readString(Path.of("java-copy/out/2/copy")).equals("a");
    stored.removeAll();
    assert fails(Kind.DOES_NOT_EXIST, () -> stored.download(Path.of("java-copy")));

    SharedObjects shared = new SharedObjects(grid);
    shared.transact(
        change -> {
          if (change.get("java").isNull()) shared.put("java", 10);
          change.put("java", change.get("java").orElse(0).asLong() + 1);
        });
    assert shared.get("java").orElseThrow().value().asLong() == 11;

    Topic topic = new Topic(grid, "java");
    Subscription messages = topic.subscribe();
    Json value = Json.of(Arrays.asList("\"\\\n\u00fc\ud83d\ude00", Long.MAX_VALUE, 1e-9, null, Map.of("", List.of())));
    topic.publish(value);
    Job held = jobs.getJob(args[0]);
    System.out.println("ready");
    held.waitFor();
    topic.publish(2);
    assert messages.next().get("data").equals(value);
    assert messages.next().get("data").asLong() == 2;
    new Thread(messages::close).start();
    assert messages.next() == null;
  }

  private static boolean fails(Kind kind, Runnable work) {
    try {
      work.run();
      return false;
    } catch (RoostException failure) {
      System.err.println(failure.getMessage());
      return failure.getKind() == kind;
    }
  }
}
