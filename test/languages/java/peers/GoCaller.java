package peers;

import org.yuanrong.api.YR;
import org.yuanrong.call.GoInstanceHandler;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.GoFunction;
import org.yuanrong.function.GoInstanceClass;
import org.yuanrong.function.GoInstanceMethod;
import org.yuanrong.runtime.client.ObjectRef;

/** Java as the caller of Go. */
public class GoCaller {
  public static int countInGo(String urn, Peer.Point point) throws YRException {
    ObjectRef x = YR.function(GoFunction.of("abscissa", int.class, 1)).setUrn(urn).invoke(point);
    GoInstanceHandler counter = YR.instance(GoInstanceClass.of("newCounter")).setUrn(urn).invoke(x);
    ObjectRef sum = counter.function(GoInstanceMethod.of("Add", int.class)).invoke(1).get(0);
    return (int) YR.get(sum, 60);
  }
}
