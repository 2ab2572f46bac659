package shop;

import com.google.protobuf.StringValue;
import io.eigr.spawn.springboot.starter.ActionRequest;
import io.eigr.spawn.springboot.starter.ActorContext;
import io.eigr.spawn.springboot.starter.SpawnSystem;
import io.eigr.spawn.springboot.starter.Value;
import io.eigr.spawn.springboot.starter.annotations.Action;
import io.eigr.spawn.springboot.starter.annotations.NamedActor;
import io.eigr.spawn.springboot.starter.annotations.UnNamedActor;
import io.eigr.spawn.springboot.starter.autoconfigure.EnableSpawn;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.ConfigurableApplicationContext;

/** Hosts actors with Spawn's SDK for Spring Boot, calls them, and prints the results. */
@EnableSpawn
@SpringBootApplication
public class Shop {
  static Value append(StringValue word, ActorContext<StringValue> context) {
    String before = context.getState().map(state -> state.getValue() + " ").orElse("");
    StringValue words = StringValue.of(before + word.getValue());
    return Value.at().state(words).response(words).reply();
  }

  static void add(SpawnSystem system, String actor, String word) throws Exception {
    ActionRequest request =
        ActionRequest.of(actor, "add").value(StringValue.of(word)).responseType(StringValue.class);
    StringValue words = (StringValue) system.invoke(request.build()).getValue().get();
    System.out.println("result of " + actor + ": " + words.getValue());
  }

  public static void main(String[] args) throws Exception {
    try (ConfigurableApplicationContext context = SpringApplication.run(Shop.class, args)) {
      SpawnSystem system = context.getBean(SpawnSystem.class);
      add(system, "clerk", "one");
      add(system, "clerk", "two");
      system.spawn("ada", Cart.class);
      add(system, "ada", "tea");
    }
    System.exit(0); // the SDK's client keeps threads
  }

  @NamedActor(name = "clerk", stateType = StringValue.class)
  public static class Clerk {
    @Action(name = "add", inputType = StringValue.class)
    public Value add(StringValue word, ActorContext<StringValue> context) {
      return append(word, context);
    }
  }

  @UnNamedActor(name = "cart", stateType = StringValue.class)
  public static class Cart {
    @Action(name = "add", inputType = StringValue.class)
    public Value add(StringValue word, ActorContext<StringValue> context) {
      return append(word, context);
    }
  }
}
