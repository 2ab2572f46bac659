package binding

// A record that is replaced by one of the same shape is overwritten where it lies. That leaves no garbage to clean, and
// touches no new memory. The new record counts at the end of the head meanwhile, so a crash at any point finds it.

// sameShape reports whether two records of one key have parts of the same lengths.
func (b record) sameShape(other record) bool {
	const offObject, offValueLength = 35, 36
	sameLength := le.Uint64(b)>>(8*offPad) == le.Uint64(other)>>(8*offPad)
	sameValueLength := le.Uint32(b[offValueLength:]) == le.Uint32(other[offValueLength:])
	return sameLength && sameValueLength && b[offObject] == other[offObject]
}

// overwrite copies the last record of g over an older record of the same key and shape, and takes it out of g.
//
// hot: most writes of a key that exists.
func (g *segment) overwrite(old, last record) {
	first, n := le.Uint64(last), last.length()
	store64(old, first|changingExpiry<<(8*offChanging)|1)
	copy(old[offSum:n], last[offSum:n])
	store64(old, first)
	last.setDead()
	g.end -= n
	g.live -= n
	store64(g.mem[atEnd:], g.end)
}
