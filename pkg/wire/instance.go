package wire

// The names by which a node and the SDKs upgrade an instance.
const (
	// SaveMethod exists on every instance, and saves its state. In Python it returns the references in the state.
	SaveMethod = "__yr_save__"
	// UpgradeExtension is "true" in the CREATE of a named instance that is to replace the build of an existing one.
	UpgradeExtension = "upgrade"
	// CheckStateExtension has the ID of an instance. The worker reads that one's saved state instead of running its
	// constructor, and fails if a part of it would be lost.
	CheckStateExtension = "yr_check_state"
)
