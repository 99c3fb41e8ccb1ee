package api

// SubjectSizes is the subject of a kvpb.SizesRequest.
const SubjectSizes = "kv.sizes"
