package portable

// The content of a noteZone is the offset in seconds as a varint, the length and text of the abbreviation, and the name
// of the location. A fixed zone has no such name.

import (
	"encoding/binary"
	"sync"
	"time"
)

// locations caches time.LoadLocation, which reads a file.
var locations sync.Map // string: *time.Location

func (e *encoder) markZone(moment time.Time) {
	location := moment.Location()
	if location == time.UTC || !e.writesNotes() {
		return
	}
	abbreviation, offset := moment.Zone()
	name := location.String()
	start, end := moment.ZoneBounds()
	if location == time.Local {
		name = "Local"
	} else if start.IsZero() && end.IsZero() && name == abbreviation {
		name = ""
	}
	var buffer [64]byte
	content := appendLength(binary.AppendVarint(buffer[:0], int64(offset)), len(abbreviation))
	e.mark(noteZone, string(append(append(content, abbreviation...), name...)))
}

// inZone gives a time the sender's location. If this machine lacks it or has other rules for it, the time gets a fixed
// zone with the sender's offset.
func inZone(moment time.Time, content []byte) time.Time {
	offset, size := binary.Varint(content)
	abbreviation, name := cutSized(content[max(size, 0):])
	if location := loadLocation(string(name)); location != nil {
		local := moment.In(location)
		if found, seconds := local.Zone(); found == string(abbreviation) && int64(seconds) == offset {
			return local
		}
	}
	return moment.In(time.FixedZone(string(abbreviation), int(offset)))
}

func loadLocation(name string) *time.Location {
	if name == "" {
		return nil
	}
	if found, ok := locations.Load(name); ok {
		return found.(*time.Location)
	}
	location, _ := time.LoadLocation(name)
	locations.Store(name, location)
	return location
}
