import { resolve } from 'node:path'
import { expect, test } from 'vitest'
import { keptVariables } from '../../../node/service/index.ts'
import { daemonUnit, jobsUnit } from '../../../node/service/systemd-units.ts'

test('a service finds the files that were named by relative paths', () => {
  expect(
    keptVariables({ ROOST_CONFIG_DIR: 'keys', NODE_EXTRA_CA_CERTS: 'ca.pem', ROOST_SHARED_DIR: '', TZ: 'UTC' }),
  ).toEqual({
    ROOST_CONFIG_DIR: resolve('keys'),
    NODE_EXTRA_CA_CERTS: resolve('ca.pem'),
    ROOST_SHARED_DIR: '',
    TZ: 'UTC',
  })
})

test("an ordinary account's system service kills the shims as root, without that account's variables", () => {
  const unit = jobsUnit({
    manager: 'systemd',
    scope: 'system',
    name: 'roost',
    directory: '/units',
    dataDir: '/data',
    program: '/roost',
    account: 'lab',
    env: { HOME: '/home/lab' },
  })
  expect(unit).toContain('ExecStop=-+systemctl --system kill')
  expect(unit).not.toContain('Environment=')
})

test('under SELinux, a system service starts through a shell', () => {
  const service = { manager: 'systemd', scope: 'system', name: 'roost', directory: '/units', dataDir: '/data' } as const
  expect(daemonUnit({ ...service, program: '/home/$lab/roost', account: 'lab', env: {}, hasSeLinux: true })).toContain(
    'ExecStart=/bin/sh "/home/$$lab/roost" up',
  )
})
