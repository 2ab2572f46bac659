package httpapi

// LastScrapeMetric names the gauge with the Unix time of a node's last request for /metrics over TCP.
const LastScrapeMetric = "yr_last_scrape_timestamp_seconds"
