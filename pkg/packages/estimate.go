package packages

import (
	"bytes"
	"compress/flate"
	"io"
	"math"
	"os"
	"path/filepath"
)

// The size of a zip is known only after packing. Sampling detects in advance that a folder cannot fit.
const (
	samples     = 256
	sampleBytes = 32 << 10 // the size of deflate's window
)

// minPackedSize returns a size that the zip will almost certainly exceed: the estimate minus four standard errors and 2 %.
func (p *packer) minPackedSize() int64 {
	var sum, squares float64
	stride := p.bytes/samples + 1
	at := stride / 2
	for _, e := range p.entries {
		for ; at < e.size; at += stride {
			ratio := compressionRatio(filepath.Join(p.folder, e.name), at)
			sum, squares = sum+ratio, squares+ratio*ratio
		}
		at -= e.size
	}
	mean := sum / samples
	margin := 4 * math.Sqrt(max(0, squares/samples-mean*mean)/samples)
	return int64(float64(p.bytes) * (mean - margin) * 0.98)
}

// compressionRatio returns the compression ratio of a file around an offset, or 0 if the file cannot be read.
func compressionRatio(path string, at int64) float64 {
	f, err := os.Open(path)
	if err != nil {
		return 0
	}
	defer f.Close()
	at -= at % sampleBytes
	var out bytes.Buffer
	w, _ := flate.NewWriter(&out, flate.DefaultCompression) // the level is valid
	deflate := func(from, length int64) int64 {
		out.Reset()
		n, _ := io.Copy(w, io.NewSectionReader(f, from, length))
		_ = w.Flush()
		return n
	}
	deflate(max(0, at-sampleBytes), min(at, sampleBytes)) // fills the window
	n := deflate(at, sampleBytes)
	return min(1, float64(out.Len())/float64(max(n, 1)))
}
