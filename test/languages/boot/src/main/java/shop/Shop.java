package shop;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.util.Collections;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.core.io.support.PropertiesLoaderUtils;
import org.yuanrong.InvokeOptions;
import org.yuanrong.api.YR;

/** A Spring Boot application whose function needs a resource and two nested jars. */
@SpringBootApplication
public class Shop {
  static String greet() throws IOException {
    Object greeting =
        PropertiesLoaderUtils.loadAllProperties("application.properties").get("greeting");
    String text = greeting + " " + System.getenv("PLACE");
    return new ObjectMapper().writeValueAsString(Collections.singletonMap("build-new", text));
  }

  public static void main(String[] args) throws Exception {
    SpringApplication.run(Shop.class, args);
    YR.init();
    InvokeOptions bare = InvokeOptions.builder().addCustomResource("bare", 1f).build();
    System.out.println("= " + YR.get(YR.function(Shop::greet).options(bare).invoke()));
    YR.Finalize();
  }
}
