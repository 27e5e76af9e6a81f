export { askNode, askNodes, unreachedNode, type Answers, type Question, type Reach } from './ask-nodes.ts'
export { lineStream } from './line-stream.ts'
export { createRouter, json, jsonBody, streamed, unreachedSchema, type UnreachedNode } from './openapi.ts'
export type { MonitorPart } from './part.ts'
