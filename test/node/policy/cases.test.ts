import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseXml, XmlElement } from '@rgrove/parse-xml'
import { describe, expect, test } from 'vitest'
import { caseFiles, folderOf } from '../../aem/description/cases.ts'
import { ADA, BOB, policyFixture } from './fixture.ts'
import { NEEDS_CASES } from '../../support/cases.ts'

/**
 * Checks that other grids' access policies can be stated with `forbid`, roles and groups, and then decide alike. roost
 * does not read GACL or XACML, so this file translates them. Only the GACL files come with expected decisions; the
 * others follow from the rules' own descriptions.
 */

const files = caseFiles('policy-vo')
const read = (file: string): string => readFileSync(join(folderOf('policy-vo'), file), 'utf8')
const rootOf = (file: string): XmlElement => parseXml(read(file)).root!
const childrenOf = ({ children }: XmlElement): XmlElement[] => children.filter((child) => child instanceof XmlElement)
const all = (element: XmlElement, name: string): XmlElement[] =>
  childrenOf(element).flatMap((child) => (child.name === name ? [child] : all(child, name)))
const quoted = ({ text }: XmlElement): string => JSON.stringify(text.trim())
const anyOf = (parts: readonly string[]): string => `(${parts.join(' || ') || 'false'})`
const allOf = (parts: readonly string[]): string => `(${parts.join(' && ') || 'true'})`
const inGroup = (element: XmlElement): string => `principal in Group::${quoted(element)}`

/** Sets a policy that forbids everything unless a condition holds. Returns whether it allows a request. */
async function allowing(condition: string) {
  const { grid, people } = policyFixture()
  grid.declare(`entity Service { name: String, verb: String, owner: Member, record: String };
    action "use" appliesTo { principal: Member, resource: Service };`)
  await grid.set(`forbid (principal, action == Action::"use", resource) unless { ${condition} };`)
  return (groups: string[], verb: string, { name = '', owner = ADA, record = '' } = {}): boolean => {
    people[1] = { id: BOB, name: 'bob', role: groups.includes('admin') ? 'admin' : 'member', groups }
    const attributes = { name, verb, record, owner: { member: owner } }
    return !grid.denial({ member: BOB, action: 'use', resource: { type: 'Service', id: name, attributes } })
  }
}

/** Translates an XACML target or condition. */
function xacmlTest(element: XmlElement, request?: XmlElement): string {
  if (!/Match$|^Apply$/.test(element.name)) {
    const parts = childrenOf(element)
      .filter(({ name }) => name !== 'Description')
      .map((child) => xacmlTest(child, request))
    return element.name.endsWith('s') ? anyOf(parts) : allOf(parts)
  }
  const selected = request && all(element, 'AttributeSelector').length > 0
  const values = selected ? all(request, 'md:patient-role') : all(element, 'AttributeValue')
  const has = (name: string): boolean => all(element, name).length > 0
  if (values.length === 0) return 'principal == resource.owner'
  if (has('SubjectAttributeDesignator'))
    return values[0]!.text === 'admin' ? 'principal in Role::"admin"' : inGroup(values[0]!)
  const attribute = has('ActionAttributeDesignator') ? 'verb' : has('ResourceAttributeSelector') ? 'record' : 'name'
  return `[${values.map(quoted).join()}].contains(resource.${attribute})`
}

function firstApplicable(rules: readonly XmlElement[], translate: (rule: XmlElement) => string): string {
  return rules.reduceRight(
    (rest, rule) => `if ${translate(rule)} then ${rule.attributes['Effect'] === 'Permit'} else ${rest}`,
    'false',
  )
}

describe('policies of other grids (../shared/cases/policy-vo, or ROOST_CASES)', NEEDS_CASES, () => {
  test("gLite's access lists give the decisions of its own tests", async () => {
    const lists = files.filter(({ file }) => file.endsWith('.gacl'))
    expect(lists).toHaveLength(3)
    for (const { file, expected } of lists) {
      const root = rootOf(file)
      const listed = (effect: string): string =>
        anyOf(
          all(root, 'entry').flatMap((entry) =>
            all(entry, effect)
              .flatMap(childrenOf)
              .map(({ name }) => allOf([`resource.verb == "${name}"`, ...all(entry, 'dn').map(inGroup)])),
          ),
        )
      const allows = await allowing(`${listed('allow')} && !${listed('deny')}`)
      expect(allows([], file.split('-')[1]!)).toBe(/^\w+: 1/.test(expected))
      // A denial for everyone overrides the one person's permission.
      expect(allows([all(root, 'dn')[0]!.text], 'write')).toBe(!file.includes('list-allow'))
      expect(allows([], 'write')).toBe(false)
    }
  })

  test("UNICORE's registry admits admins, owners, readers and servers, but not the banned", async () => {
    const rules = files
      .filter(({ file }) => file.startsWith('unicore'))
      .flatMap(({ file }) => all(rootOf(file), 'Rule'))
    const allows = await allowing(firstApplicable(rules, xacmlTest))
    const registry = { name: 'Registry' }
    expect([
      allows(['admin', 'banned'], 'Destroy'),
      allows([], 'Destroy', { owner: BOB }),
      allows([], 'GET', registry),
      allows(['server'], 'Add', registry),
      allows([], 'HEAD', { name: 'registries' }),
    ]).not.toContain(false)
    expect([
      allows(['banned'], 'GET', { ...registry, owner: BOB }),
      allows([], 'Add', registry),
      allows([], 'POST', { name: 'registries' }),
    ]).not.toContain(true)
  })

  test("ARC's XACML policy allows its sample request, and no other role or action", async () => {
    const [policy, request] = [rootOf('arc__XACML_Policy.xml'), rootOf('arc__XACML_Request.xml')]
    const valueOf = (id: string): string =>
      all(request, 'Attribute')
        .find(({ attributes }) => attributes['AttributeId']!.endsWith(id))!
        .text.trim()
    const allows = await allowing(
      allOf([all(policy, 'Target')[0]!, ...all(policy, 'Rule')].map((part) => xacmlTest(part, request))),
    )
    const record = { name: valueOf('target-namespace'), record: all(request, 'md:patient-number')[0]!.text }
    const [role, verb] = [valueOf('role'), valueOf('action-id')]
    expect([allows([role], verb, record), allows([], verb, record), allows([role], 'write', record)]).toEqual([
      true,
      false,
      false,
    ])
  })

  // The first rule's time window is left out: rules cannot read the clock.
  test("ARC's access list and subject group select by group", async () => {
    const subjects = (element: XmlElement): string =>
      anyOf(
        all(element, 'Subject').map((one) =>
          allOf((childrenOf(one).length > 0 ? childrenOf(one) : [one]).map(inGroup)),
        ),
      )
    const rules = all(rootOf('arc__sm_accesslist.xml'), 'Rule')
    const among = (rule: XmlElement, name: string): string => `[${all(rule, name).map(quoted).join()}]`
    const allows = await allowing(
      firstApplicable(rules, (rule) =>
        allOf([
          subjects(rule),
          `${among(rule, 'Resource')}.contains(resource.name)`,
          `${among(rule, 'Action')}.contains(resource.verb)`,
        ]),
      ),
    )
    const first = (rule: XmlElement, name: string): string => all(rule, name)[0]!.text
    expect(
      rules.map((rule) => allows([first(rule, 'Subject')], first(rule, 'Action'), { name: first(rule, 'Resource') })),
    ).toEqual([true, false])
    const group = rootOf('arc__subjectgroup.xml')
    const isIn = await allowing(subjects(group))
    const fractions = all(group, 'SubFraction').map(({ text }) => text)
    expect([[first(group, 'Subject')], fractions, fractions.slice(1)].map((groups) => isIn(groups, ''))).toEqual([
      true,
      true,
      false,
    ])
  })

  test('a file in another policy language is rejected with its line', async () => {
    for (const { file } of files)
      await expect(policyFixture().grid.set(read(file))).rejects.toMatchObject({
        code: 'POLICY_INVALID',
        line: expect.any(Number),
      })
  })
})
