package s3test

import (
	"net/http"
	"strconv"
	"strings"
	"sync"
)

// Rule is a mode of the server: a restriction of a real provider that gofakes3 does not have.
type Rule struct {
	Name string
	// Source is the documentation or report that the rule follows.
	Source string
	// KeepsObjects says that nothing can be deleted.
	KeepsObjects bool
	// NoConditions says that a conditional write is not refused if the object exists.
	NoConditions bool

	enforce func(*Server) Fault
}

// Prefix is the part of the bucket that the rule "prefix policy" allows.
const Prefix = "team/kvorum/"

// Region is the bucket's region under the rule "other region".
const Region = "eu-central-1"

// Rules are all modes of the server. An error code that the source does not give is arbitrary.
var Rules = []Rule{
	{
		Name:   "AWS takes metadata only when an upload is created",
		Source: "https://github.com/minio/minio-js/issues/743",
		enforce: refuseWhen(http.StatusBadRequest, "InvalidArgument", func(_ *Server, r *http.Request) bool {
			return r.URL.Query().Has("uploadId") && hasHeader(r, "X-Amz-Meta-")
		}),
	},
	{
		Name:   "AWS requires Content-MD5 with object lock",
		Source: "https://gitlab.com/gitlab-org/gitlab/-/issues/335775",
		enforce: refuseWhen(http.StatusBadRequest, "InvalidRequest", func(_ *Server, r *http.Request) bool {
			return r.Method == http.MethodPut && r.Header.Get("Content-Md5") == ""
		}),
	},
	{
		Name:   "AWS asks to repeat a conditional write after a conflict",
		Source: "https://sdk.amazonaws.com/kotlin/api/latest/s3/aws.sdk.kotlin.services.s3.model/-put-object-request/if-none-match.html",
		enforce: func(*Server) Fault {
			var attempted sync.Map
			return When(func(r *http.Request) bool {
				if r.Method != http.MethodPut || !isConditionalWrite(r) {
					return false
				}
				_, repeated := attempted.LoadOrStore(r.URL.Path, true)
				return !repeated
			}, Refuse(http.StatusConflict, "ConditionalRequestConflict"))
		},
	},
	{
		Name:   "AWS names the bucket's region in a refusal",
		Source: "https://pkg.go.dev/github.com/aws/aws-sdk-go-v2/feature/s3/manager#GetBucketRegion",
		enforce: func(*Server) Fault {
			return When(func(r *http.Request) bool {
				return !strings.Contains(r.Header.Get("Authorization"), "/"+Region+"/")
			}, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
				w.Header().Set("X-Amz-Bucket-Region", Region)
				Refuse(http.StatusMovedPermanently, "PermanentRedirect")(w, r, next)
			})
		},
	},
	{
		Name:    "R2 requires parts of one size, at least 5 MiB",
		Source:  "https://developers.cloudflare.com/r2/objects/upload-objects",
		enforce: equalParts,
	},
	{
		Name:         "R2 and Google can forbid replacing and deleting",
		Source:       "https://developers.cloudflare.com/r2/buckets/bucket-locks/",
		KeepsObjects: true,
		enforce: refuseWhen(http.StatusForbidden, "RetentionPolicyNotMet", func(s *Server, r *http.Request) bool {
			abort := r.Method == http.MethodDelete && r.URL.Query().Has("uploadId")
			return !isRead(r) && !abort && !r.URL.Query().Has("partNumber") && s.exists(r)
		}),
	},
	{
		Name:         "Google applies If-None-Match only to reads",
		Source:       "https://cloud.google.com/storage/docs/request-preconditions",
		NoConditions: true,
		enforce: func(*Server) Fault {
			return When(isConditionalWrite, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
				r.Header.Del("If-None-Match")
				next.ServeHTTP(w, r)
			})
		},
	},
	{
		Name:   "Google cannot verify a signed Accept-Encoding",
		Source: "https://github.com/aws/aws-sdk-go-v2/issues/1816",
		enforce: refuseWhen(http.StatusForbidden, "SignatureDoesNotMatch", func(_ *Server, r *http.Request) bool {
			return strings.Contains(r.Header.Get("Authorization"), "accept-encoding")
		}),
	},
	{
		Name:         "B2 refuses conditional writes",
		Source:       "https://github.com/sathinduga/obsidian-s3-sync-and-backup/pull/84",
		NoConditions: true,
		enforce: refuseWhen(http.StatusNotImplemented, "NotImplemented", func(_ *Server, r *http.Request) bool {
			return isConditionalWrite(r)
		}),
	},
	{
		Name:   "B2 refuses the checksums of the SDK",
		Source: "https://github.com/stonith404/pingvin-share/issues/798",
		enforce: refuseWhen(http.StatusBadRequest, "InvalidArgument", func(_ *Server, r *http.Request) bool {
			return hasHeader(r, "X-Amz-Checksum-") || hasHeader(r, "X-Amz-Sdk-Checksum-") || hasHeader(r, "X-Amz-Trailer")
		}),
	},
	{
		Name:   "MinIO lists no uploads for a prefix",
		Source: "https://github.com/minio/docs/pull/1345",
		enforce: func(*Server) Fault {
			return When(func(r *http.Request) bool { return isRead(r) && r.URL.Query().Has("uploads") },
				func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
					_, _ = w.Write([]byte("<ListMultipartUploadsResult></ListMultipartUploadsResult>"))
				})
		},
	},
	{
		Name:   "SeaweedFS has an empty object for every prefix",
		Source: "observed with SeaweedFS 4.18",
		enforce: func(s *Server) Fault {
			return When(func(r *http.Request) bool {
				below, err := s.Backend.Keys(keyOf(r) + "/")
				return isRead(r) && keyOf(r) != "" && err == nil && len(below) > 0
			}, func(http.ResponseWriter, *http.Request, http.Handler) {})
		},
	},
	{
		Name:   "Ceph denies missing objects under a prefix policy",
		Source: "https://github.com/ceph/ceph/pull/68577",
		enforce: refuseWhen(http.StatusForbidden, "AccessDenied", func(s *Server, r *http.Request) bool {
			if keyOf(r) == "" { // the only permitted request for the bucket is a listing within the prefix
				return !r.URL.Query().Has("list-type") || !strings.HasPrefix(r.URL.Query().Get("prefix"), Prefix)
			}
			return !strings.HasPrefix(keyOf(r), Prefix) || isRead(r) && !s.exists(r)
		}),
	},
}

// Enforce applies a rule to all later requests, in place of an injected fault.
func (s *Server) Enforce(rule Rule) { s.Inject(rule.enforce(s)) }

// Archive refuses to return the objects whose keys match, as AWS does for the storage classes of
// Glacier: https://docs.aws.amazon.com/botocore/latest/reference/services/s3/client/exceptions/InvalidObjectState.html
func Archive(match func(key string) bool) Fault {
	return When(func(r *http.Request) bool {
		return r.Method == http.MethodGet && keyOf(r) != "" && match(keyOf(r))
	}, Refuse(http.StatusForbidden, "InvalidObjectState"))
}

func refuseWhen(status int, code string, match func(*Server, *http.Request) bool) func(*Server) Fault {
	return func(s *Server) Fault {
		return When(func(r *http.Request) bool { return match(s, r) }, Refuse(status, code))
	}
}

// equalParts refuses a part unless the one before it had the size of the first, and the minimum.
func equalParts(*Server) Fault {
	const partBytesMin = 5 << 20
	var mu sync.Mutex
	sizes := map[string]map[int]int64{}
	return When(func(r *http.Request) bool {
		number, err := strconv.Atoi(r.URL.Query().Get("partNumber"))
		if err != nil {
			return false
		}
		mu.Lock()
		defer mu.Unlock()
		id := r.URL.Query().Get("uploadId")
		if sizes[id] == nil {
			sizes[id] = map[int]int64{}
		}
		parts := sizes[id]
		parts[number] = r.ContentLength
		return number > 1 && (parts[number-1] != parts[1] || parts[1] < partBytesMin || parts[number] > parts[1])
	}, Refuse(http.StatusBadRequest, "InvalidPart"))
}

func keyOf(r *http.Request) string {
	return strings.TrimPrefix(strings.TrimPrefix(r.URL.Path, "/"+Bucket), "/")
}

func (s *Server) exists(r *http.Request) bool {
	_, err := s.Backend.request(http.MethodHead, keyOf(r), nil, nil)
	return keyOf(r) != "" && err == nil
}

func isRead(r *http.Request) bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }

func isConditionalWrite(r *http.Request) bool {
	return !isRead(r) && r.Header.Get("If-None-Match") != ""
}

func hasHeader(r *http.Request, prefix string) bool {
	for name := range r.Header {
		if strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return false
}
