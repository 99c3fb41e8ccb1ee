// Package mutant plants bugs in production code, so that tests can prove that
// they would find them. It does nothing unless a program is built with the tag
// mutants: otherwise Is is constant, and the compiler removes the code behind
// it.
//
// One bug is active at a time, for the whole process:
//
//	if mutant.Is(mutant.AckBeforeSync) {
//		... // what a wrong implementation would do
//	}
//
// internal/testkit/sim/TRACK-RECORD.md has a line for each: what it does, where such a bug was
// seen in the field, and which test finds it here.
package mutant

// Bug names one mistake.
type Bug string
