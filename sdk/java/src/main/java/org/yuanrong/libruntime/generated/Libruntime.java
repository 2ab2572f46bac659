package org.yuanrong.libruntime.generated;

/**
 * The types that signatures of the SDK use to describe a function. They are plain classes with the
 * accessors of protobuf messages, and never travel.
 */
public final class Libruntime {
  private Libruntime() {}

  /** Through which interface a function is called. */
  public enum ApiType {
    Function,
    Faas,
    Posix,
    Serve;

    public int getNumber() {
      return ordinal();
    }

    /** Returns the constant with this number, or null. */
    public static ApiType forNumber(int number) {
      return number >= 0 && number < values().length ? values()[number] : null;
    }
  }

  /** The language of a function. */
  public enum LanguageType {
    Cpp,
    Python,
    Java,
    Golang,
    NodeJS,
    CSharp,
    Php;

    public int getNumber() {
      return ordinal();
    }

    /** Returns the constant with this number, or null. */
    public static LanguageType forNumber(int number) {
      return number >= 0 && number < values().length ? values()[number] : null;
    }
  }

  /** What a worker is asked to do. */
  public enum InvokeType {
    CreateInstance,
    InvokeFunction,
    CreateInstanceStateless,
    InvokeFunctionStateless,
    GetNamedInstanceMeta,
    DeleteRemoteTensor;

    public int getNumber() {
      return ordinal();
    }

    /** Returns the constant with this number, or null. */
    public static InvokeType forNumber(int number) {
      return number >= 0 && number < values().length ? values()[number] : null;
    }
  }

  /** Names a function, a method or a constructor. */
  @lombok.Value
  @lombok.Builder(
      builderClassName = "Builder",
      builderMethodName = "newBuilder",
      setterPrefix = "set",
      toBuilder = true)
  public static class FunctionMeta {
    @lombok.Builder.Default String applicationName = "";
    @lombok.Builder.Default String moduleName = "";
    @lombok.Builder.Default String functionName = "";
    @lombok.Builder.Default String className = "";
    @lombok.Builder.Default String codeID = "";
    @lombok.Builder.Default String signature = "";
    @lombok.Builder.Default String name = "";
    @lombok.Builder.Default String ns = "";
    @lombok.Builder.Default String functionID = "";
    @lombok.Builder.Default String initializerCodeID = "";
    @lombok.Builder.Default LanguageType language = LanguageType.Cpp;
    @lombok.Builder.Default ApiType apiType = ApiType.Function;
    boolean isAsync;
    boolean isGenerator;
    boolean needOrder;

    public static FunctionMeta getDefaultInstance() {
      return newBuilder().build();
    }

    public boolean getIsAsync() {
      return isAsync;
    }

    public boolean getIsGenerator() {
      return isGenerator;
    }

    public boolean getNeedOrder() {
      return needOrder;
    }
  }
}
