import { expect, test } from 'vitest'
import { Abort } from '../../../../overlay/index.ts'
import { constantLatency, Simulation } from '../../../../sim/engine/index.ts'
import { VOLUME } from '../../../../sim/files/index.ts'
import { VolumeFixture } from './volume-fixture.ts'

test('a write succeeds if the signer of a new capability has just left the catalog', async () => {
  const fixture = await VolumeFixture.begin({}, 0, new Simulation({ seed: 1, latency: constantLatency(1) }))
  await fixture.simulation.run(5_000)
  await fixture.do(async ({ volume, volumes, writer }) => {
    const { signer } = await volume.capability('write')
    await volumes.of(VOLUME).change('remove', signer, 1)
    expect((await volume.query('signers', { type: 'signers' })).signers).not.toContain(signer)
    await writer.write(volume, '/a', ReadableStream.from([Uint8Array.of(1)]), { mode: 0o644, signal: new Abort() })
  })
  expect((await fixture.storesOf('/a'))[0]).toHaveLength(2)
})
