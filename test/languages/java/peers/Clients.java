package peers;

import java.io.File;
import java.io.IOException;
import java.math.BigDecimal;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.time.Duration;
import java.time.Instant;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import org.yuanrong.Config;
import org.yuanrong.actors.Actor;
import org.yuanrong.actors.ActorException;
import org.yuanrong.api.YR;
import org.yuanrong.exception.YRException;
import org.yuanrong.tasks.Run;
import org.yuanrong.tasks.Task;
import org.yuanrong.tasks.TaskFailedException;
import org.yuanrong.tasks.TaskNotFoundException;

/** Uses the tasks and the actor of bookings.py, and prints what test_task_clients.py expects. */
public class Clients {
  static class Stay {
    Instant until;
    BigDecimal price;
    String guest;
  }

  static class Total {
    int cents;
  }

  public static void main(String[] args) throws Exception {
    int colon = args[0].lastIndexOf(':');
    Config config = new Config();
    if (args[0].startsWith("http://")) {
      config.setServerAddress(args[0].substring(0, colon));
      config.setServerAddressPort(Integer.parseInt(args[0].substring(colon + 1)));
    }
    YR.init(config);
    File folder = new File("").getAbsoluteFile();
    String own = folder.getName();

    Task<Stay> extend = Task.find("hotel", "extend", Stay.class).withKey(own);
    Stay first = new Stay();
    first.until = Instant.parse("2030-01-01T10:00:00Z");
    first.price = new BigDecimal("80.10");
    first.guest = "Zoë";
    Run<Stay> run = extend.start(first);
    System.out.println("same key " + run.getId().equals(extend.start(first).getId()));
    Thread.currentThread().interrupt();
    boolean interrupted = code(run::result) == 9008 && Thread.interrupted();
    System.out.println("timeout " + (interrupted && code(() -> run.result(Duration.ZERO)) == 4005));
    run.sendOnce("nights", "k", 1);
    run.sendOnce("nights", "k", 1);

    Run<Integer> divide = Task.find("hotel", "divide", int.class).start(1, 0);
    TaskFailedException failed = (TaskFailedException) failure(divide::result);
    System.out.println(failed.getState() + " " + failed.getReason().contains("ZeroDivisionError"));
    System.out.println(
        "not found "
            + (failure(Task.find("hotel", "absent", int.class)::start)
                instanceof TaskNotFoundException));
    System.out.println("pickled " + code(Run.attach(args[1], int.class)::result));

    Run<Void> held = Task.find("hotel", "hold", Void.class).start(folder.getPath());
    await("reserved");
    held.cancel();
    await("releasing");
    held.cancel();
    write("canceled twice", held.getId());
    System.out.println(((TaskFailedException) failure(held::result)).getState());

    Actor till = Actor.named("Till", own + " ?é");
    ActorException raised = (ActorException) failure(() -> till.call("add", Total.class, -1));
    System.out.println("raised " + raised.getMessage().contains("no refunds"));
    System.out.println("other fields " + code(() -> till.call("add", Stay.class, 0)));

    // The daemon crashes during this loop.
    FutureTask<Stay> waited = new FutureTask<>(run::result);
    Thread waiter = new Thread(waited);
    waiter.setDaemon(true);
    waiter.start();
    write("ready", "");
    await("../loop");
    int rounds = 0;
    for (; !new File("stop").exists(); rounds++) {
      Task.find("hotel", "count", String.class).start(own);
      till.withKey("" + rounds).call("add", Total.class, 1);
      write("round " + rounds, "");
    }
    System.out.println(
        "once each " + (till.withKey("read").call("add", Total.class, 0).cents == rounds));
    run.send("nights", 2);
    Stay last = waited.get();
    System.out.println(last.guest.equals(first.guest) + " " + last.price + " " + last.until);
    run.cancel();
    Callable<?> late =
        () -> {
          run.send("nights", 1);
          return null;
        };
    System.out.println(run.state() + " " + code(late));
    YR.Finalize();
  }

  private static YRException failure(Callable<?> action) throws Exception {
    try {
      throw new AssertionError("it returned " + action.call());
    } catch (YRException e) {
      return e;
    }
  }

  private static int code(Callable<?> action) throws Exception {
    return failure(action).getErrorCode().getValue();
  }

  private static void await(String name) throws InterruptedException {
    while (!new File(name).exists()) {
      Thread.sleep(10);
    }
  }

  private static void write(String name, String text) throws IOException {
    Files.write(new File(name).toPath(), text.getBytes(StandardCharsets.UTF_8));
  }
}
