import java.nio.file.Files;
import java.nio.file.Path;
import roost.*;
import roost.Entry.Flag;

/** The work of ../interfaces.ts through the Java library. */
final class Client {
  public static void main(String[] args) throws Exception {
    Session grid = new Session();
    String top = "bench:/" + (args.length > 1 ? args[1] : "");
    switch (args[0]) {
      case "run" -> {
        JobDescription what = new JobDescription("/bin/sh", "-c", args[1]).here();
        Job job = new JobService(grid).createJob(args.length > 2 ? what.field("array", args[2]) : what);
        job.run();
        job.waitFor();
        job.download();
      }
      case "ps" -> System.out.println(String.join("\n", new JobService(grid).list()));
      case "list" -> {
        Directory folder = new Directory(grid, top);
        for (String name : folder.list()) System.out.println(String.join("\n", folder.openDirectory(name).list()));
      }
      case "put" -> {
        if (Files.isDirectory(Path.of(args[1]))) new Entry(grid, top).upload(Path.of(args[1]));
        else new File(grid, top, Flag.CREATE).writeAll(Files.newInputStream(Path.of(args[1])));
      }
      case "get" -> {
        if (Files.isDirectory(Path.of(args[1]))) new Entry(grid, top).download(Path.of("copy"));
        else Files.copy(new File(grid, top).readAll(), Path.of("copy"));
      }
      default -> new Entry(grid, top).removeAll();
    }
  }
}
