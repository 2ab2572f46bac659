package yr

// Codes of streams: 420000 and the number that the data system has for it.
const (
	// StreamDamaged: Elements of a durable stream are lost. The message says which.
	// Advice: Receive again to get the elements after them.
	StreamDamaged Code = 420020 // K_DATA_INCONSISTENCY
	// StreamNotFound: `yr stream` finds no stream of that name. Programs, HTTP and `yr stream delete --tenant` get 4299
	// when they delete one.
	// Advice: Look at `yr list streams`.
	StreamNotFound Code = 423000 // K_SC_STREAM_NOT_FOUND
	// StreamWorkerLost: The stream's node was lost, is down or was restarted. The message says which.
	// Advice: Open the producers and consumers again. A durable stream returns with its node, or can be deleted.
	StreamWorkerLost Code = 423005 // K_SC_WORKER_WAS_LOST
	// StreamInUse: The stream is still open, or another thread uses this consumer.
	// Advice: Close its producers and consumers first.
	StreamInUse Code = 423006 // K_SC_STREAM_IN_USE
	// StreamDeleting: The stream is being deleted.
	// Advice: Open it again when the deletion is over.
	StreamDeleting Code = 423007 // K_SC_STREAM_DELETE_IN_PROGRESS
	// StreamResource: Shared memory has no room for what a producer reserves.
	// Advice: Reserve less, or drop references.
	StreamResource Code = 423008 // K_SC_STREAM_RESOURCE_ERROR
	// StreamClosed: The producer or consumer is closed.
	// Advice: Open another one.
	StreamClosed Code = 423009 // K_SC_ALREADY_CLOSED
)
