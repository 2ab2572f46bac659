package org.yuanrong.services.model;

/** A response with any body. */
public class CallResponse extends Response {}
