export { Merge, type Result, type Tree } from './merge.ts'
export { isAsFetched, NO_PROVENANCE, provenanceOf, provenanceShape, type Provenance } from './provenance.ts'
export { areBothAppended, decide, decideAsOne, type Origin, type PathState } from './rules.ts'
export { UserFolder, type FetchedJob } from './user-folder.ts'
