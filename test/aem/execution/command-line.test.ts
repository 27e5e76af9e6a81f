import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { hostArgumentsOf, runOf } from '../../../aem/execution/command-line.ts'
import { leavesHelpers } from '../../../aem/execution/leftovers.ts'
import { readSubmission, SUBMISSION_FORMAT } from '../../../aem/protocol/index.ts'
import { orderOf } from '../../../aem/protocol/model/index.ts'

const NODE = '12D3KooWJWoaqZhDaoEFshF7Rh1bpY9ohihFhzcW6d69Lr2NASuq'
const assignment = { jobId: '0'.repeat(26), attempt: 1, index: 0, peers: [NODE], controller: NODE } as never

test.for([
  { signer: '0.4', fields: {}, shell: '/bin/sh', mayLeaveProcesses: true },
  { signer: 'this release', fields: { format: SUBMISSION_FORMAT }, shell: 'bash', mayLeaveProcesses: false },
])('a job that $signer signed runs under $shell', ({ fields, shell, mayLeaveProcesses }) => {
  const submission = readSubmission({ ...fields, controller: NODE, description: { run: 'echo "$0"' }, inputs: [] })
  const order = orderOf(submission, NODE, assignment)
  const [program, ...words] = hostArgumentsOf(runOf(order))
  expect(execFileSync(program!, words, { encoding: 'utf8' }).trim()).toBe(shell)
  expect(leavesHelpers(order)).toBe(mayLeaveProcesses)
})
