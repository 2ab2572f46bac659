package httpapi

// IncrementalBackupPath takes a backupset.Base, and returns a backup without the chunks that the base lists.
const IncrementalBackupPath = "/yr/v1/backup/incremental"
