package org.yuanrong.services.model;

/** A response whose body is a JSON object. */
public class CallResponseJsonObject extends Response {}
