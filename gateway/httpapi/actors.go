package httpapi

// ActorImportPath takes a yr.ActorImport, and returns a yr.ActorImportAnswer.
const ActorImportPath = "/yr/v1/actors/import"
