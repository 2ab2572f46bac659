// Starts the search's worker without a server. Browsers refuse to start a worker from a file, but accept a blob.
// build_site.py defines WORKER_SOURCE before this code.
window.Worker = class extends Worker {
  constructor() {
    super(URL.createObjectURL(new Blob([WORKER_SOURCE])));
  }

  // The search finds only sections that have every word of a query, so a question loses its filler words first.
  postMessage(message, ...rest) {
    const query = message?.data?.input;
    if (typeof query === "string") {
      const fillers = /^(an?|are|can|do|does|for|how|i|in|is|it|my|of|on|should|the|this|to|what|when|will|with)$/i;
      const words = query.split(/[\s?]+/).filter((word) => word && !fillers.test(word));
      if (words.length > 0) message = { ...message, data: { ...message.data, input: words.join(" ") } };
    }
    super.postMessage(message, ...rest);
  }
};
