package wire

// ExceptionSummary returns "Class: message" of an exception that Python's SDK has serialized, or "" if it has another
// form. The payload is a pickled tuple, in which the summary is the first text.
func ExceptionSummary(pickle []byte) string {
	for len(pickle) > 0 {
		op, skip := pickle[0], 0
		pickle = pickle[1:]
		switch {
		case op == '(' || op == 0x94: // MARK, MEMOIZE
		case op == 0x80 || op == 'K': // PROTO, BININT1
			skip = 1
		case op == 0x95: // FRAME
			skip = 8
		case (op == 'C' || op == 0x8c) && len(pickle) >= 1: // SHORT_BINBYTES, SHORT_BINUNICODE
			skip, pickle = int(pickle[0]), pickle[1:]
		case (op == 'B' || op == 'X') && len(pickle) >= 4: // BINBYTES, BINUNICODE
			skip, pickle = int(le.Uint32(pickle)), pickle[4:]
		default:
			return ""
		}
		if skip > len(pickle) {
			return ""
		}
		if op == 0x8c || op == 'X' {
			return string(pickle[:skip])
		}
		pickle = pickle[skip:]
	}
	return ""
}
