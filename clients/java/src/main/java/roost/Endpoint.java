package roost;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.file.Path;

/** Where the API is, as {@code roost api env} prints it. Either the socket, or the URL and token, may be null. */
public record Endpoint(String socket, String url, String token) {
  public Endpoint {
    if (socket == null && (url == null || token == null)) {
      throw new IllegalArgumentException("the API needs a socket, or a URL and a token; see `roost serve api env`");
    }
  }

  /** Finds the job's socket inside a job, and otherwise the daemon that the {@code roost} command uses. */
  public static Endpoint discover() {
    String socket = variable("ROOST_API_SOCKET", null);
    String url = variable("ROOST_API_URL", null);
    if (socket != null || url != null) return new Endpoint(socket, url, variable("ROOST_API_TOKEN", null));
    String inJob = variable("ROOST_SOCKET", null);
    if (inJob != null) return new Endpoint(inJob, null, null);
    try {
      return fromCommand();
    } catch (IOException notInstalled) {
      String dataHome = variable("XDG_DATA_HOME", variable("HOME", "") + "/.local/share");
      return new Endpoint(Path.of(variable("ROOST_DATA", dataHome + "/roost"), "roost.sock").toString(), null, null);
    } catch (InterruptedException cause) {
      throw RoostException.fromCause(cause);
    }
  }

  /** Leaves out the token. */
  @Override
  public String toString() {
    return socket == null ? url : socket;
  }

  private static Endpoint fromCommand() throws IOException, InterruptedException {
    Process command = new ProcessBuilder("roost", "api", "env", "--json").start();
    String output = new String(command.getInputStream().readAllBytes(), UTF_8);
    String errors = new String(command.getErrorStream().readAllBytes(), UTF_8);
    if (command.waitFor() != 0) throw RoostException.fromReply(errors, 503);
    Json reply = Json.parse(output);
    return new Endpoint(reply.get("socket").asString(), reply.get("url").asString(), reply.get("token").asString());
  }

  private static String variable(String name, String otherwise) {
    String value = System.getenv(name);
    return value == null || value.isEmpty() ? otherwise : value;
  }
}
