package org.yuanrong.function;

import java.io.Serializable;

/**
 * A method reference or a lambda that workers can run. It is serializable because that is how Java
 * tells which method is meant; the code itself does not travel.
 */
public interface YRFunc extends Serializable {}
