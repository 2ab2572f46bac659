package language

// Replacements say where a worker finds the program's code, if that is not at the paths that the program has named.
// Variables keep those paths, because a worker passes them on to the calls that it makes.
type Replacements struct {
	Paths       map[string][]string // the files and folders that replace a path
	LibraryDirs []string            // where the loader searches first for libraries that the code needs
}

// Apply returns the paths from which a worker loads the code that the program has named.
func (r Replacements) Apply(named ...string) []string {
	paths := make([]string, 0, len(named)) // an order has a list, never null
	for _, path := range named {
		if others, isReplaced := r.Paths[path]; isReplaced {
			paths = append(paths, others...)
		} else {
			paths = append(paths, path)
		}
	}
	return paths
}
