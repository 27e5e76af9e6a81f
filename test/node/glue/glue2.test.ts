import fc from 'fast-check'
import { expect, test } from 'vitest'
import { formatLdif, glueEntries } from '../../../node/glue/index.ts'

const hardware = {
  Cores: 8,
  Memory: 16e9,
  CpuSpeed: 2400.5,
  Arch: 'x86_64',
  Os: 'LINUX',
  Software: ['gcc/12', 'g++, "new"'],
}
const entries = glueEntries({
  ...{ name: 'lab', fingerprint: 'ab'.repeat(32), version: '1.0.0', wallMs: 0 },
  machines: [
    {
      id: 'A',
      name: 'up',
      isUp: true,
      attributes: { ...hardware, JobCores: 6, FreeCores: 4, RunningJobs: 2, FreeStore: 5e9, rack: 'é' },
    },
    { id: 'B', name: 'drained', isUp: true, attributes: { ...hardware, FreeCores: 8, Production: false } },
    { id: 'C', name: 'down', isUp: false, attributes: { CpuModel: '' } },
  ],
})
const column = (name: string): string[] => entries.flatMap(({ attributes }) => attributes[`GLUE2${name}`] ?? [])

test.each([
  ['ExecutionEnvironmentPlatform', ['amd64', 'amd64', 'UNDEFINEDVALUE']],
  ['ExecutionEnvironmentMainMemorySize', ['16000', '16000', '0']],
  ['ExecutionEnvironmentCPUClockSpeed', ['2400', '2400']],
  ['ExecutionEnvironmentCPUModel', []],
  ['ExecutionEnvironmentUnavailableInstances', ['0', '1', '1']],
  ['ComputingManagerTotalSlots', ['14']],
  ['ComputingShareFreeSlots', ['4']],
  ['ApplicationEnvironmentAppVersion', ['12']],
  ['DataStoreFreeSize', ['5']],
])('publishes %s as %j', (name, values) => expect(column(name)).toEqual(values))

test('every entry follows its parent, and every foreign key names an entry', () => {
  const seen = new Set([''])
  const ids = entries.map(({ dn }) => dn.split(/[=,]/)[1])
  for (const { dn, attributes } of entries) {
    const [own, ...parent] = dn.split(',')
    expect(own).toMatch(/^\w+=[\w:%]+$/)
    expect([seen.has(dn), seen.has(parent.join())]).toEqual([false, true])
    seen.add(dn)
    for (const [name, values] of Object.entries(attributes))
      if (name.endsWith('ForeignKey')) expect(ids).toEqual(expect.arrayContaining(values))
  }
})

test('any value survives LDIF in short ASCII lines', () => {
  const unit = fc.constantFrom(' ', ':', '<', '#', '\n', '\r', '\0', 'é', '😀', 'a', 'b'.repeat(70))
  fc.assert(
    fc.property(fc.string({ unit, minLength: 1 }), (value) => {
      const ldif = formatLdif([{ dn: 'o=glue', attributes: { x: [value] } }])
      expect(ldif).toMatch(/^([ -~]{1,76}\n)+$/)
      const [, encoded, plain] = /^dn: o=glue\nx:(?:: (.*)| +([^ :<].*?) *)\n$/.exec(ldif.replaceAll('\n ', ''))!
      expect(plain ?? Buffer.from(encoded!, 'base64').toString()).toBe(value)
    }),
  )
})
