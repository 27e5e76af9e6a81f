package roost;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.ConnectException;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublisher;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.util.Map;

/**
 * A connection to a grid, as the member who runs this program. Threads can share one.
 *
 * <p>Requests go to the loopback port through the JDK's HTTP client. They use the Unix socket if there is no port, as
 * in a job, and once a restart of the daemon has changed the port or its token.
 */
public final class Session {
  /** The release of roost that this SDK belongs to. */
  public static final String VERSION = "0.5.0";

  private final Endpoint endpoint;
  private volatile boolean usesPort;

  /** Creates the client on first use, which takes a while. A proxy would see the token. */
  private static final class Shared {
    static final HttpClient CLIENT =
        HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).proxy(HttpClient.Builder.NO_PROXY).build();
  }

  record Request(String method, String path, Map<String, String> headers) {}

  /** Connects to {@link Endpoint#discover}. */
  public Session() {
    this(Endpoint.discover());
  }

  public Session(Endpoint endpoint) {
    this.endpoint = endpoint;
    this.usesPort = endpoint.url() != null;
  }

  /** Returns the {@code offer} of a build, and its {@code state} here. The owner accepts it with {@code roost upgrade}. */
  public Json upgradeOffer() {
    return get("/upgrade");
  }

  /** Calls any JSON route of the API, such as {@code call("GET", "/nodes", null)}. */
  public Json call(String method, String path, Object body) {
    if (body == null) return json(open(new Request(method, path, Map.of()), new byte[0]));
    Request request = new Request(method, path, Map.of("Content-Type", "application/json"));
    return json(open(request, Json.of(body).toString().getBytes(UTF_8)));
  }

  Json get(String path) {
    return call("GET", path, null);
  }

  /** Opens a response that may be slow. On Java 17, only the socket lets an interrupt end such a read. */
  InputStream stream(String path) {
    Request request = new Request("GET", path, Map.of());
    return endpoint.socket() == null ? open(request, new byte[0]) : overSocket(request, null);
  }

  InputStream open(Request request, byte[] body) {
    try {
      if (usesPort) return overPort(request, BodyPublishers.ofByteArray(body));
    } catch (RoostException failure) {
      // Neither of these requests has had any effect.
      boolean hasMoved = failure.getCode().equals("DAEMON_UNREACHABLE") || failure.getCode().equals("DENIED");
      if (!hasMoved || endpoint.socket() == null) throw failure;
      usesPort = false;
    }
    return overSocket(request, body.length == 0 ? null : new ByteArrayInputStream(body));
  }

  /** Sends a body of any size. The port allows a request only one minute. */
  InputStream upload(Request request, InputStream body) {
    if (endpoint.socket() != null) return overSocket(request, body);
    return overPort(request, BodyPublishers.ofInputStream(() -> body));
  }

  private InputStream overPort(Request request, BodyPublisher body) {
    HttpRequest.Builder builder = HttpRequest.newBuilder(URI.create(endpoint.url() + request.path()));
    builder.method(request.method(), body).header("Authorization", "Bearer " + endpoint.token());
    request.headers().forEach(builder::header);
    try {
      var response = Shared.CLIENT.send(builder.build(), HttpResponse.BodyHandlers.ofInputStream());
      return checked(response.statusCode(), response.body());
    } catch (ConnectException cause) {
      throw RoostException.unreachable(endpoint.url(), cause);
    } catch (IOException | InterruptedException cause) {
      throw RoostException.fromCause(cause);
    }
  }

  private InputStream overSocket(Request request, InputStream body) {
    try {
      SocketExchange response = SocketExchange.send(endpoint.socket(), request, body);
      return checked(response.status(), response);
    } catch (IOException cause) {
      throw RoostException.fromCause(cause);
    }
  }

  private static InputStream checked(int status, InputStream body) {
    if (status >= 300) throw RoostException.fromReply(text(body), status);
    return body;
  }

  static byte[] bytes(InputStream body) {
    try (body) {
      return body.readAllBytes();
    } catch (IOException cause) {
      throw RoostException.fromCause(cause);
    }
  }

  static String text(InputStream body) {
    return new String(bytes(body), UTF_8);
  }

  static Json json(InputStream body) {
    String text = text(body);
    return Json.parse(text.isEmpty() ? "null" : text);
  }

  /** Percent-encodes a path segment or a query value. */
  static String escape(String text) {
    return URLEncoder.encode(text, UTF_8).replace("+", "%20");
  }

  /** Logs a list of things that the grid has skipped or left at risk. */
  static void warn(Json warnings) {
    for (Json one : warnings.asList()) System.getLogger("roost").log(System.Logger.Level.WARNING, one.asString());
  }
}
