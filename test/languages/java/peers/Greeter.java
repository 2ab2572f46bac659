package peers;

import com.google.gson.JsonObject;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.yuanrong.api.YR;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.Function;
import org.yuanrong.services.runtime.Context;
import org.yuanrong.services.session.SessionObj;

/** A function service that does what its event says. */
public class Greeter {
  private String greeting;

  public void setup(Context context) {
    greeting = Objects.requireNonNull(context.getUserData("GREETING"), "no greeting");
  }

  public void bye(Context context) throws IOException {
    Files.write(Paths.get(context.getUserData("STOPPED")), new byte[0]);
  }

  public String text(String event, Context context) {
    return event;
  }

  Object untyped(Map<String, Object> event, Context context) {
    return event;
  }

  public Object serve(JsonObject event, Context context) throws Exception {
    if (event.has("target")) {
      return new Function(context, event.get("target").getAsString())
          .invoke("{\"name\": \"relay\"}")
          .get();
    }
    String action = event.has("do") ? event.get("do").getAsString() : "";
    if (!context.getSessionId().isEmpty()) {
      return converse(action, event, context.getSessionService().loadSession());
    }
    switch (action) {
      case "describe":
        return String.join(
            " ",
            context.getPackage(),
            context.getFunctionName(),
            context.getVersion(),
            "" + context.getMemorySize(),
            context.getAccessKey());
      case "throw":
        return Peer.fail();
      case "flood":
        return new String(new char[11 << 20]).replace('\0', 'x');
      case "exit":
        Runtime.getRuntime().halt(3);
        return null;
      case "compute":
        return YR.get(YR.function(Peer::half).invoke(3.0));
      case "stream":
        return stream(event, context);
      default:
        String name = event.get("name").getAsString();
        context.getLogger().debug("unseen");
        context.getLogger().info("greeting " + name.length() + " letters");
        return greeting + " " + name + " in " + context.getTraceID();
    }
  }

  private static Object stream(JsonObject event, Context context) throws IOException {
    try {
      for (int n = 0; n < event.get("count").getAsInt(); n++) {
        JsonObject piece = new JsonObject();
        piece.addProperty("n", n);
        context.getStream().write(piece);
      }
    } catch (YRException e) {
      Files.createFile(Paths.get(event.get("abandoned").getAsString()));
    }
    return null;
  }

  private static Object converse(String action, JsonObject event, SessionObj session)
      throws YRException {
    switch (action) {
      case "wait":
        return session.waitForNotify(event.get("ms").getAsLong());
      case "notify":
        session.notify(event);
        return null;
      case "exit":
        Runtime.getRuntime().halt(3);
        return null;
      default:
        List<String> histories = new ArrayList<>(session.getHistories());
        histories.add(action);
        session.setHistories(histories);
        return histories;
    }
  }
}
