package roost;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;

/** Creates and finds jobs. */
public final class JobService {
  private final Session session;

  public JobService(Session session) {
    this.session = session;
  }

  /** Returns a new job, which {@link Job#run} submits. Later changes to the description do not affect it. */
  public Job createJob(JobDescription description) {
    return new Job(session, null, description.toRequest());
  }

  /** Submits a shell command, to any machine or to one of those named. */
  public Job runJob(String commandLine, String... hosts) {
    Job job = createJob(new JobDescription("/bin/sh", "-c", commandLine).candidateHosts(hosts));
    job.run();
    return job;
  }

  /** Finds a job by its id, a prefix of it or its number. */
  public Job getJob(String id) {
    return new Job(session, session.get("/jobs/" + Session.escape(id)).get("id").asString(), null);
  }

  /** Returns the ids of the grid's unfinished jobs, newest first. */
  public List<String> list() {
    return jobsFrom("/jobs?limit=20000").column("id");
  }

  /** Returns your ended jobs whose files have not been fetched, oldest first. */
  public List<Job> unfetched() {
    List<Job> found = new ArrayList<>();
    for (String id : jobsFrom("/jobs?unfetched=true").column("id")) found.add(new Job(session, id, null));
    Collections.reverse(found);
    return found;
  }

  /** Returns the {@code job} that wrote a local file, its {@code changedInputs}, and whether it {@code isCurrent}. */
  public Json origin(Path file) {
    Json reply = session.call("POST", "/jobs/origin", Map.of("path", file.toAbsolutePath().toString()));
    Session.warn(reply.get("omissions"));
    return reply;
  }

  private Json jobsFrom(String path) {
    Json reply = session.get(path);
    if (!reply.get("isWhole").asBoolean() || !reply.get("unreached").asList().isEmpty()) {
      Session.warn(Json.of(List.of("the job list may be incomplete")));
    }
    return reply.get("jobs");
  }
}
