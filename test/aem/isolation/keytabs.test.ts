import { linkSync, mkdirSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { loadKerberos } from '../../../aem/execution/index.ts'
import { readKrb5Conf } from '../../../aem/execution/kerberos/krb5-conf.ts'
import { UnitSetup } from '../../../aem/execution/unit-setup.ts'
import { keytabDirectoriesOf, keytabProblem, readKerberosSettings } from '../../../aem/service/isolation/keytabs.ts'
import { NODE, orderFor, quiet, temporaryDirectory } from '../execution/fixture.ts'

const MEMBER = `12D3KooW${'a'.repeat(44)}`
const mapping = (changes: object = {}, member = MEMBER) => ({
  members: { [member]: { principal: 'asmith@ROOST.TEST', keytab: '/etc/keytabs/asmith', ...changes } },
})

test.each([
  [{ kerberos: mapping({}, 'alice') }, 'members.alice: any member can choose this name'],
  [{ kerberos: mapping({ principal: '-V@ROOST.TEST' }) }, 'principal: expected NAME@REALM'],
  [{ kerberos: mapping({ keytab: 'asmith' }) }, 'keytab: expected an absolute path'],
  [{ kerberos: mapping({ keytab: '/etc/asmith.keytab' }) }, 'every job sees /etc; move the keytab'],
  [{ kerberos: mapping({ keytab: '/usr/share/asmith.keytab' }) }, 'every job sees /usr/share'],
  [{ kerberos: { ...mapping(), lifetime: 'long' } }, 'lifetime: expected a duration'],
  [{ kerberos: mapping(), batch: {} }, 'units in a batch system cannot get tickets'],
])('refuses the settings %j', (config, message) => {
  expect(() => readKerberosSettings(config)).toThrow(message)
})

test('hides the directory of a keytab only where jobs would see it', () => {
  expect(keytabDirectoriesOf(['/etc/keytabs/asmith', '/home/bob/asmith'])).toEqual(['/etc/keytabs'])
})

test('uses no keytab that is missing, has another name, or has moved into view', () => {
  const keytab = join(realpathSync(temporaryDirectory()), 'keytab')
  expect(keytabProblem(keytab, [])).toContain('ENOENT')
  writeFileSync(keytab, '')
  expect(keytabProblem(keytab, [])).toBeUndefined()
  linkSync(keytab, `${keytab}.copy`)
  expect(keytabProblem(keytab, [])).toContain('hard link')
  rmSync(keytab)
  symlinkSync('/etc/passwd', keytab)
  expect(keytabProblem(keytab, [])).toContain('jobs can read it')
})

test('a worker refuses an unmapped member and an untrusted child, whatever the controller chose', async () => {
  const root = temporaryDirectory()
  const kerberos = await (
    await loadKerberos()
  ).KerberosTickets.open({
    host: { log: quiet, runtime: { nowMs: 0, wallMs: 0 } },
    settings: readKerberosSettings({ kerberos: mapping() })!,
    scratch: join(root, 'kerberos'),
    keytabProblem: () => undefined,
  })
  const dependencies = { self: NODE, root, log: quiet, fetchInput: () => Promise.reject(new Error('no inputs')) }
  const order = orderFor('true', { owner: MEMBER, kerberos: true })
  expect(new UnitSetup(dependencies, 0).refusalFor(order)).toBe('this node gives jobs no Kerberos tickets')
  const setup = new UnitSetup({ ...dependencies, kerberos }, 0)
  // This id has the same tag in the node's attribute.
  expect(setup.refusalFor({ ...order, owner: MEMBER.replace('a', 'b') })).toContain('has not mapped the member')
  expect(setup.refusalFor({ ...order, writtenBy: NODE })).toContain('has not mapped the member')
  expect(setup.refusalFor(orderFor('true'))).toBeUndefined()
})

test("a job's krb5.conf has the included files, and each line stays in its section", async () => {
  const at = (name: string): string => join(base, name)
  const base = temporaryDirectory()
  mkdirSync(at('parts'))
  writeFileSync(at('main'), `[libdefaults]\na = 1\nincludedir ${at('parts')}\nb = 2`)
  writeFileSync(at('parts/realm.conf'), 'a comment\n[realms]\nc = 3')
  writeFileSync(at('parts/realm.conf.old'), '[realms]\nc = 4')
  expect(await readKrb5Conf(at('main'))).toBe('[libdefaults]\na = 1\n[realms]\nc = 3\n\n[libdefaults]\nb = 2\n')
  writeFileSync(at('parts/cycle'), `include ${at('main')}`)
  await expect(readKrb5Conf(at('main'))).rejects.toThrow('levels deep')
})
