// Package http measures a Python function behind a URL, beside a hello of Go's net/http, uvicorn
// with FastAPI, and Ray Serve: `make bench-http`.
package http
