import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { parseCases } from '../../../node/cli/policy-cases.ts'
import { PolicyExplainer } from '../../../node/policy/explainer.ts'
import { PolicyDecisions } from '../../../node/policy/policy-decisions.ts'
import { ADA, EVE, policyFixture } from './fixture.ts'

const example = (name: string): string => readFileSync(join(import.meta.dirname, '../../../examples', name), 'utf8')
const POLICY = example('policy.cedar')
const fixture = policyFixture()
const explainer = new PolicyExplainer({
  ...fixture,
  decisions: new PolicyDecisions({ ...fixture, network: { serve: () => {} } } as never),
  nodes: { list: () => [] },
  requireAccess: () => {},
})

test('the example policy passes its cases', () => {
  const { results, warnings } = explainer.test(POLICY, parseCases(example('policy.cases'), 'cases'))
  expect(results).toHaveLength(17)
  expect([results.filter(({ isPassed }) => !isPassed), warnings]).toEqual([[], []])
})

test('a wrong or mistyped case fails with its reason', () => {
  const cases = {
    'allow bob job.submit gpus=1': 'rule "gpus"',
    'deny bob job.submit rule=gpus': 'rule "student-size"',
    'allow eve job.submit': 'add node=NAME',
    'allow eve job.submit node.site=Clinic': 'rule "clinic"',
    'deny bob job.sumbit': 'did you mean "job.submit"',
    'deny bob job.submit core=1': 'did you mean "cores"',
    'deny bob job.submit cores=1.5': 'a whole number',
    'deny "b ob" job.submit': 'no member has the name or id "b ob"',
    'deny bob job.submit node=gone': 'no node has',
    'deny bob vo.invite node.Site=lyon': 'does not depend on a node',
  }
  expect(explainer.test(POLICY, parseCases(Object.keys(cases).join('\r\n'), 'cases')).results).toMatchObject(
    Object.values(cases).map((reason) => ({ isPassed: false, reason: expect.stringContaining(reason) })),
  )
})

test.each(['permit bob fs.read', 'deny bob', 'deny bob fs.read name', 'deny "bob fs.read', 'deny bob fs.read a=1 a=2'])(
  'the case `%s` is rejected with its line',
  (line) => expect(() => parseCases(`# comment\n\n${line}`, 'cases')).toThrow('cases:3: '),
)

test('an explanation gives the outcome of each rule for the action', async () => {
  expect(
    await explainer.explain({ member: 'bob', action: 'job.submit', attributes: { nodes: '3', cores: '8' } }, POLICY),
  ).toMatchObject({
    decision: 'deny',
    member: { groups: ['students'] },
    resource: { totalCores: 24 },
    rules: [
      { id: 'gpus', line: 5, outcome: 'passes' },
      { id: 'student-size', outcome: 'forbids' },
      { id: 'clinic', outcome: 'depends-on-node' },
    ],
  })
})

test('a node counts only its own user as its owner, whoever else the roster lists', () => {
  const roster = { view: { nodes: new Map([['self', { owners: new Set([EVE, ADA]) }]]) } }
  const decisions = new PolicyDecisions({ ...fixture, roster, network: { self: 'self', serve: () => {} } } as never)
  expect(decisions.profileOf({ id: 'self', attributes: {} }).owners).toEqual([ADA])
})
