"""What programs and workers share above the core: options, code, and finding or starting a cluster."""
