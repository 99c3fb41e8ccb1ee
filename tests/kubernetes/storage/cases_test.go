//go:build apiserver

package storage

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/apis/example"
	"k8s.io/apiserver/pkg/features"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/etcd3"
	etcdfeature "k8s.io/apiserver/pkg/storage/feature"
	suite "k8s.io/apiserver/pkg/storage/testing"
	"k8s.io/apiserver/pkg/storage/testing/correctness"
	"k8s.io/apiserver/pkg/util/feature"
	gates "k8s.io/component-base/featuregate/testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

// run runs a case on a new store, in parallel with the other cases of its test. The tests themselves are sequential, because
// Kubernetes' feature gates are global.
func run(t *testing.T, name string, o options, test func(context.Context, *testing.T, *store)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		s := newStore(t, o)
		test(waittest.Context(t), t, s)
	})
}

type plainCases map[string]func(context.Context, *testing.T, storage.Interface)

func TestPlainCases(t *testing.T) {
	for name, test := range (plainCases{
		"CreateWithTTL":                              suite.RunTestCreateWithTTL,
		"CreateWithKeyExist":                         suite.RunTestCreateWithKeyExist,
		"UnconditionalDelete":                        suite.RunTestUnconditionalDelete,
		"ConditionalDelete":                          suite.RunTestConditionalDelete,
		"DeleteWithSuggestion":                       suite.RunTestDeleteWithSuggestion,
		"DeleteWithSuggestionAndConflict":            suite.RunTestDeleteWithSuggestionAndConflict,
		"DeleteWithConflict":                         suite.RunTestDeleteWithConflict,
		"DeleteWithSuggestionOfDeletedObject":        suite.RunTestDeleteWithSuggestionOfDeletedObject,
		"ValidateDeletionWithSuggestion":             suite.RunTestValidateDeletionWithSuggestion,
		"ValidateDeletionWithOnlySuggestionValid":    suite.RunTestValidateDeletionWithOnlySuggestionValid,
		"PreconditionalDeleteWithSuggestion":         suite.RunTestPreconditionalDeleteWithSuggestion,
		"PreconditionalDeleteWithOnlySuggestionPass": suite.RunTestPreconditionalDeleteWithOnlySuggestionPass,
		"GuaranteedUpdateWithTTL":                    suite.RunTestGuaranteedUpdateWithTTL,
		"GuaranteedUpdateWithConflict":               suite.RunTestGuaranteedUpdateWithConflict,
		"GuaranteedUpdateWithSuggestionAndConflict":  suite.RunTestGuaranteedUpdateWithSuggestionAndConflict,
		"GetListRecursivePrefix":                     suite.RunTestGetListRecursivePrefix,
		"NamespaceScopedList":                        suite.RunTestNamespaceScopedList,
		"KeySchema":                                  suite.RunTestKeySchema,
		"DeleteTriggerWatch":                         suite.RunTestDeleteTriggerWatch,
		"WatchFromNonZero":                           suite.RunTestWatchFromNonZero,
		"DelayedWatchDelivery":                       suite.RunTestDelayedWatchDelivery,
		"WatchContextCancel":                         suite.RunTestWatchContextCancel,
		"WatcherTimeout":                             suite.RunTestWatcherTimeout,
		"WatchInitializationSignal":                  suite.RunTestWatchInitializationSignal,
		"ClusterScopedWatch":                         suite.RunTestClusterScopedWatch,
		"NamespaceScopedWatch":                       suite.RunTestNamespaceScopedWatch,
		"SendInitialEventsBackwardCompatibility":     suite.RunSendInitialEventsBackwardCompatibility,
	}) {
		run(t, name, options{}, func(ctx context.Context, t *testing.T, s *store) { test(ctx, t, s) })
	}
}

func TestTransformers(t *testing.T) {
	for name, test := range map[string]func(context.Context, *testing.T, suite.InterfaceWithPrefixTransformer){
		"GuaranteedUpdateChecksStoredData":  suite.RunTestGuaranteedUpdateChecksStoredData,
		"TransformationFailure":             suite.RunTestTransformationFailure,
		"ListResourceVersionMatch":          suite.RunTestListResourceVersionMatch,
		"WatchError":                        suite.RunTestWatchError,
		"WatchErrorIsBlockingFurtherEvents": suite.RunWatchErrorIsBlockingFurtherEvents,
	} {
		run(t, name, options{}, func(ctx context.Context, t *testing.T, s *store) { test(ctx, t, s) })
	}
}

func TestObjects(t *testing.T) {
	run(t, "Create", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestCreate(ctx, t, s, s.checkKey)
	})
	run(t, "Get", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestGet(ctx, t, s, s.increaseRevision)
	})
	run(t, "GuaranteedUpdate", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestGuaranteedUpdate(ctx, t, s, s.checkKey)
	})
	run(t, "OptimisticConcurrency", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestOptimisticConcurrency(ctx, t, s, false, s.requests)
	})
	run(t, "DeleteOnce", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestDeleteOnce(ctx, t, s, "", s.codec)
	})
	run(t, "UpdateOnce", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestUpdateOnce(ctx, t, s, "", s.codec)
	})
	run(t, "CompactRevision", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestCompactRevision(ctx, t, s, s.increaseRevision, s.compact)
	})
	run(t, "Stats", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestStats(ctx, t, s, s.codec, s.transformer, false)
	})
	run(t, "StatsWithSizes", options{}, func(ctx context.Context, t *testing.T, s *store) {
		must.OK(t, s.EnableResourceSizeEstimation(s.podKeys))
		suite.RunTestStats(ctx, t, s, s.codec, s.transformer, true)
	})
	run(t, "Correctness", options{}, func(ctx context.Context, t *testing.T, s *store) {
		key := func(object runtime.Object) (string, error) {
			pod := object.(*example.Pod)
			return "/pods/" + pod.Namespace + "/" + pod.Name, nil
		}
		correctness.RunTestCorrectness(ctx, t, s, "", key, s.compact)
	})
}

// runPagedLists passes no suite.CallsValidation, which counts the calls of the storage layer and says nothing about the server.
func runPagedLists(t *testing.T) {
	run(t, "ListPaging", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestListPaging(ctx, t, s)
	})
	run(t, "GetListNonRecursive", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestGetListNonRecursive(ctx, t, s.increaseRevision, s)
	})
	run(t, "ListContinuation", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestListContinuation(ctx, t, s, nil)
	})
	run(t, "ListContinuationWithFilter", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestListContinuationWithFilter(ctx, t, s, nil)
	})
	run(t, "ListPaginationRareObject", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestListPaginationRareObject(ctx, t, s, nil)
	})
	run(t, "ListInconsistentContinuation", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestListInconsistentContinuation(ctx, t, s, s.compact)
	})
}

// Kubernetes lists with RangeStream since 1.37, and with pages of Range before.
func TestLists(t *testing.T) {
	for _, stream := range []bool{true, false} {
		t.Run(fmt.Sprint("RangeStream=", stream), func(t *testing.T) {
			gates.SetFeatureGateDuringTest(t, feature.DefaultFeatureGate, features.EtcdRangeStream, stream)
			runPagedLists(t)
			run(t, "List", options{}, func(ctx context.Context, t *testing.T, s *store) {
				suite.RunTestList(ctx, t, s, s.compact, false, s.requests)
				must.Equal(t, s.reads.GetStreamReadsAndReset() > 0, stream)
			})
			run(t, "ConsistentList", options{}, func(ctx context.Context, t *testing.T, s *store) {
				suite.RunTestConsistentList(ctx, t, s, s.increaseRevision, false, true, false)
			})
			// These cases set feature gates themselves, so they cannot run in parallel.
			for name, test := range (plainCases{
				"WatchSemantics":                     suite.RunWatchSemantics,
				"WatchSemanticInitialEventsExtended": suite.RunWatchSemanticInitialEventsExtended,
				"WatchListMatchSingle":               suite.RunWatchListMatchSingle,
			}) {
				t.Run(name, func(t *testing.T) {
					s := newStore(t, options{})
					test(waittest.Context(t), t, s)
				})
			}
		})
	}
	// The storage layer silently falls back to Range if a server refuses a stream.
	must.Equal(t, etcdfeature.DefaultFeatureSupportChecker.Supports(storage.RangeStream), true)
}

// RunTestOptionalWatchBookmarksWithCorrectResourceVersion is left out: only the API server's watch cache sends those bookmarks.
func TestWatches(t *testing.T) {
	run(t, "Watch", options{reverseKey: suite.PodReverseKeyFunc("/pods", true)}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestWatch(ctx, t, s)
	})
	run(t, "WatchFromZero", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestWatchFromZero(ctx, t, s, s.compact)
	})
	run(t, "WatchMultiKeyTransaction", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestWatchMultiKeyTransaction(ctx, t, s, s.client)
	})
	run(t, "WatchDeleteEventObjectHaveLatestRV", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestWatchDeleteEventObjectHaveLatestRV(ctx, t, s, true, false, nil)
	})
	for _, namespaced := range []bool{true, false} {
		o := options{resourcePrefix: "/pods", reverseKey: suite.PodReverseKeyFunc("/pods", namespaced)}
		run(t, fmt.Sprint("WatchWithoutPrevKV,namespaced=", namespaced), o, func(ctx context.Context, t *testing.T, s *store) {
			suite.RunTestWatchDeleteEventObjectHaveLatestRV(ctx, t, s, namespaced, true, s.watches)
		})
	}
	errKey := errors.New("the key names no pod")
	badKeys := options{reverseKey: func(string) (string, string, error) { return "", "", errKey }}
	run(t, "WatchWithoutPrevKVReverseError", badKeys, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestWatchWithoutPrevKVReverseError(ctx, t, s, errKey)
	})
	progress := options{serverFlags: []string{"--watch-progress-notify-interval", "1s"}}
	run(t, "ProgressNotify", progress, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunOptionalTestProgressNotify(ctx, t, s, s.increaseRevision)
	})
	run(t, "WatchDispatchBookmarkEvents", progress, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestWatchDispatchBookmarkEvents(ctx, t, s, false)
	})
}

// This case runs alone, because it gives its watches only 100 ms to list their initial objects before it writes.
func TestWatchResync(t *testing.T) {
	s := newStore(t, options{})
	suite.RunTestWatchResync(waittest.Context(t), t, s, false, false, s.compact, nil, nil)
}

func TestDamagedObjects(t *testing.T) {
	run(t, "DeleteWithConflictAndMissingExpectedError", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestDeleteWithConflictAndMissingExpectedTransformOrDecodeError(ctx, t, s, s.codec.failing.Store)
	})
	run(t, "DeleteWithSuggestionAndMissingExpectedError", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestDeleteWithSuggestionAndMissingExpectedTransformOrDecodeError(ctx, t, s)
	})
	run(t, "DeleteExpectedTransformError", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestDeleteExpectedTransformOrDecodeError(ctx, t, s, s.transformer.failing.Store)
	})
	run(t, "DeleteExpectedDecodeError", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestDeleteExpectedTransformOrDecodeError(ctx, t, s, s.codec.failing.Store)
	})
	run(t, "WatchWithUnsafeDelete", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestWatchWithUnsafeDelete(ctx, t, s, corruptObjectError(ctx))
	})
	run(t, "GetListWithErrorAggregation", options{}, func(ctx context.Context, t *testing.T, s *store) {
		s.Interface = etcd3.NewStoreWithUnsafeCorruptObjectDeletion(s.Interface, pods)
		suite.RunTestGetListWithErrorAggregation(ctx, t, s, corruptObjectError(ctx))
	})
}

func TestDamagedObjectsWithoutUnsafeDeletion(t *testing.T) {
	gates.SetFeatureGateDuringTest(t, feature.DefaultFeatureGate, features.AllowUnsafeMalformedObjectDeletion, false)
	run(t, "GetListWithoutErrorAggregation", options{}, func(ctx context.Context, t *testing.T, s *store) {
		suite.RunTestGetListWithoutErrorAggregation(ctx, t, s, corruptObjectError(ctx))
	})
}
