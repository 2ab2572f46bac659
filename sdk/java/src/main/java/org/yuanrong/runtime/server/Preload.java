package org.yuanrong.runtime.server;

import com.google.gson.Gson;
import com.google.gson.JsonObject;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.yuanrong.Config;
import org.yuanrong.ConfigManager;
import org.yuanrong.jni.Core;
import org.yuanrong.jni.LoadUtil;
import org.yuanrong.jni.Tasks;
import org.yuanrong.runtime.Instances;
import org.yuanrong.runtime.Members;
import org.yuanrong.runtime.ObjectStore;
import org.yuanrong.runtime.RemoteThrowable;
import org.yuanrong.runtime.Session;
import org.yuanrong.serialization.Decoder;
import org.yuanrong.serialization.Encoder;
import org.yuanrong.serialization.JavaForm;
import org.yuanrong.serialization.ProgramClasses;
import org.yuanrong.serialization.Serializer;

/** Loads classes while the JVM is idle. */
final class Preload {
  private Preload() {}

  /** Loads the classes that every worker needs for its first result. */
  static void essentials() throws IOException {
    LoadUtil.loadLibrary();
    for (Class<?> type :
        Arrays.asList(
            Session.class,
            Config.class,
            ConfigManager.class,
            ObjectStore.class,
            Instances.class,
            Core.class,
            Tasks.class,
            Encoder.class,
            Decoder.class,
            JavaForm.class,
            ProgramClasses.class,
            Worker.class,
            Executor.class,
            Routine.class,
            NodeTasks.class,
            Instance.class)) {
      type.getDeclaredConstructors(); // links it
    }
    Members.find(Bean.class, "toString", "");
    UserLoader.of("/").close();
  }

  /** Loads the classes for errors and for values other than scalars. */
  static void libraries() throws IOException {
    byte[] bytes = Serializer.serialize(new Bean());
    Serializer.deserialize(bytes, Bean.class);
    Serializer.deserialize(bytes, Object.class);
    JavaForm.preload(Collections.singletonList(new Bean()));
    new Gson().toJson(new Gson().fromJson("{\"a\": [1]}", JsonObject.class));
    RemoteThrowable.format(new Exception("message"));
  }

  static final class Bean {
    int number;
    String text = "text";
    double[] array = {1};
    List<Long> list = new ArrayList<>(Collections.singleton(1L));
    Map<String, Boolean> map = new HashMap<>(Collections.singletonMap("key", true));
  }
}
