// Package traces measures what tracing costs: the rate of calls with it off, at 1 % sampling and at 100 %.
package traces
