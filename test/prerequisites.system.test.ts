import { existsSync } from 'node:fs'
import { expect, test } from 'vitest'
import { findEnvironmentTools } from '../aem/execution/environments/tools.ts'
import { hasCondaPackages } from './support/python.ts'
import { isolators } from './aem/execution/isolators.ts'
import { cgroupsV1, cgroupsV2 } from './aem/execution/host-capabilities.ts'
import { whyNoHtcondor } from './support/htcondor.ts'
import { hasRegistry } from './support/registry.ts'
import { whyUnavailable } from './support/test-cluster.ts'
import { hasChromium } from './clients/web/browser.ts'

// Some suites are generated from what the machine offers, so a missing tool leaves no skipped test for CI to notice.
test.runIf(process.env['ROOST_TEST_STRICT'])('the machine has cgroups, and both isolators can run containers', () => {
  expect(cgroupsV1 ?? cgroupsV2).toBeDefined()
  expect(isolators.map(({ name, containersProblem }) => [name, containersProblem])).toEqual([
    ['bubblewrap', undefined],
    ['unshare', undefined],
  ])
})

test.runIf(process.env['ROOST_TEST_STRICT'])('the machine has uv, micromamba and docker-registry', () => {
  expect([...findEnvironmentTools(process.env).keys(), hasRegistry]).toEqual(['uv', 'micromamba', true])
})

test.runIf(process.env['ROOST_TEST_STRICT'])('the machine has Open MPI, a C compiler, Lmod and an SSH client', () => {
  expect(whyUnavailable(['mpirun', 'mpicc', 'gcc', 'ssh'])).toBeUndefined()
  expect(existsSync('/usr/share/lmod/lmod/libexec/lmod')).toBe(true)
})

test.runIf(process.env['ROOST_TEST_STRICT'])('the machine has the tools for tests with several Unix users', () => {
  expect(whyUnavailable(['curl', 'setpriv', 'ss', 'ssh-agent', 'ssh-keygen', 'taskset'])).toBeUndefined()
})

test.runIf(process.env['ROOST_TEST_STRICT'])('the machine has nginx and tinyproxy', () => {
  expect(whyUnavailable(['nginx', 'tinyproxy'])).toBeUndefined()
})

test.runIf(process.env['ROOST_TEST_STRICT'])('the machine has the S3 clients', () => {
  expect(hasCondaPackages('boto3', 'awscli', 'rclone')).toBe(true)
})

test.runIf(process.env['ROOST_TEST_STRICT'])('the machine has Chromium', () => {
  expect(hasChromium).toBe(true)
})

test.runIf(process.env['ROOST_TEST_STRICT'])('the machine has Prometheus and OpenSSL', () => {
  expect(whyUnavailable(['prometheus', 'promtool', 'openssl'])).toBeUndefined()
})

test.runIf(process.env['ROOST_TEST_STRICT'])('the machine can check packages, units and man pages', () => {
  expect(whyUnavailable(['apt', 'dpkg-deb', 'systemd-analyze', 'man', 'nsenter', 'runuser'])).toBeUndefined()
})

test.runIf(process.env['ROOST_TEST_STRICT'])('the machine has HTCondor', () => {
  expect(whyNoHtcondor()).toBeUndefined()
})
