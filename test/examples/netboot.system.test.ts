// Runs examples/deploy/netboot/build.sh on a directory that already has an image. netboot-guest builds and boots one.
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { keyFromPem } from '../../node/keys/index.ts'
import { ROOT } from '../../scripts/docs/pages.ts'
import { Machine } from '../support/machine.ts'
import { whyUnavailable } from '../support/test-cluster.ts'

describe.skipIf(whyUnavailable(['cpio', 'openssl']))('the script for a network boot', () => {
  const [A, B] = ['52-54-00-ab-cd-01', '52-54-00-ab-cd-02']
  let server: Machine, out: string

  function build(list: string | Buffer, ...flags: string[]) {
    writeFileSync(join(server.home, 'macs'), list)
    const words = ['--interface', 'eth1', '--subnet', '192.0.2.0', '--macs', 'macs', ...flags, out]
    const env = { ...server.env, PATH: `${ROOT}:${process.env['PATH']}` }
    return spawnSync(join(ROOT, 'examples/deploy/netboot/build.sh'), words, { env, cwd: server.home, encoding: 'utf8' })
  }

  const fileOf = (mac: string, name: string): string =>
    execFileSync('cpio', [
      '-i',
      '--quiet',
      '--to-stdout',
      '-F',
      join(out, 'current/tftp', mac),
      `netboot/${name}`,
    ]).toString()
  const listed = (): string[] => readFileSync(join(out, 'current/dnsmasq.conf'), 'utf8').match(/(?<=set:listed,).*/g)!
  const snapshot = (): string =>
    execFileSync('sh', ['-c', 'find . | sort; find . -type f | sort | xargs sha256sum'], { cwd: out }).toString()

  beforeAll(async () => {
    server = new Machine()
    await server.up()
  })

  afterAll(() => server.end())

  beforeEach(() => {
    out = mkdtempSync(join(server.home, 'boot-'))
    for (const name of ['tftp', 'keys']) mkdirSync(join(out, 'build-first', name), { recursive: true })
    for (const name of ['vmlinuz', 'image', 'undionly.kpxe', 'snponly.efi'])
      writeFileSync(join(out, 'build-first/tftp', name), name)
    writeFileSync(join(out, 'lock'), '')
    symlinkSync('build-first', join(out, 'current'))
  })

  const saved = '\uFEFF# room b12\r\n52-54-00-AB-CD-01 Pc-1 # window\r\n\r\n  5254.00ab.cd02\t\r\n"525400ABCD03";"pc-3"'
  test.each([
    ['UTF-8', Buffer.from(saved)],
    ['UTF-16', Buffer.from(saved, 'utf16le')],
    ['old Mac text', Buffer.from(saved.replaceAll('\n', ''))],
  ])('reads a list that was saved as %s', (_, list) => {
    expect(build(list)).toMatchObject({ status: 0 })
    expect(listed()).toEqual(['52:54:00:ab:cd:01', '52:54:00:ab:cd:02', '52:54:00:ab:cd:03'])
    expect([fileOf(A, 'name'), fileOf(B, 'name')]).toEqual(['Pc-1\n', 'pc-525400abcd02\n'])
  })

  test.each([
    ['# nobody\n', [], /lists no MAC address/],
    [`${A}\n52:54:00:*:*:*\n52:54:00:ab:cd\n`, [], /macs:2: expected a MAC.*\nmacs:3: expected a MAC/],
    [`${A}\n52:54:00:AB:CD:01\n`, [], /macs:2: line 1 has the same address/],
    [`${A} pc\n${B} PC\n`, [], /macs:2: line 1 has the same name/],
    [`${A} $(reboot)\n`, [], /macs:1: expected one name/],
    [`${A} ${B}\n`, [], /macs:1: expected one name/],
    ['ff:ff:ff:ff:ff:ff\n', [], /no network card has this address/],
    [A, ['--interface', 'eth*'], /--interface: expected one name/],
    [A, ['--subnet', '192.0.2.0/24'], /--subnet: expected an address/],
    [A, ['--include', 'gcc'], /--include needs --package/],
    [A, ['--ttl', '90d'], /no ticket was issued/],
  ])('changes nothing for the list %j with the flags %j', (list, flags, message) => {
    const before = snapshot()
    expect(build(list, ...flags)).toMatchObject({ status: 1, stdout: '', stderr: expect.stringMatching(message) })
    expect(snapshot()).toBe(before)
  })

  test('a second run replaces the ticket, and keeps the image and every key', async () => {
    expect(build(`${A}\n${B}\n`)).toMatchObject({ status: 0 })
    const [ticket, keyA, keyB] = [fileOf(A, 'ticket'), fileOf(A, 'node.key'), fileOf(B, 'node.key')]
    const oldId = readFileSync(join(out, 'current/ticket-id'), 'utf8').trim()
    const { tickets } = await server.json('vo', 'tickets')
    expect(tickets.find(({ id }) => id === oldId)).toMatchObject({ role: 'node', uses: 2 })
    expect(keyFromPem(keyA)!.id).not.toBe(keyFromPem(keyB)!.id)
    mkdirSync(join(out, 'build-killed'))

    expect(build(A)).toMatchObject({ status: 0 })
    expect(fileOf(A, 'ticket')).not.toBe(ticket)
    expect((await server.json('vo', 'tickets')).tickets.map(({ id }) => id)).not.toContain(oldId)
    expect(existsSync(join(out, 'current/tftp', B))).toBe(false)
    expect(readdirSync(out)).toEqual([expect.stringMatching(/^build-\w{6}$/), 'current', 'lock'])

    expect(build(`${B}\n${A}\n`)).toMatchObject({ status: 0 })
    expect([fileOf(A, 'node.key'), fileOf(B, 'node.key')]).toEqual([keyA, keyB])
    expect(readFileSync(join(out, 'current/tftp/image'), 'utf8')).toBe('image')
  })

  test('refuses a directory with other files, and a new one without a package', () => {
    out = server.home
    expect(build(A).stderr).toContain('holds other files')
    out = join(server.home, 'new')
    expect(build(A).stderr).toContain('has no image yet')
    expect(existsSync(out)).toBe(false)
  })
})
