export { CensusTaker, type Census, type CensusPorts } from './census.ts'
export { FAN_OUT_DEFAULT, fanOut, unreachedNode, type Answers, type AskedNode, type UnreachedNode } from './fan-out.ts'
export { resolveNode } from './node-names.ts'
