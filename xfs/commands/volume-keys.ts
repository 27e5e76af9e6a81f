import { text } from 'node:stream/consumers'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../overlay/index.ts'
import { drawKey, keyOfText, textOfKey, volumeCipher } from '../sealing/index.ts'
import type { VolumeReport } from '../service/index.ts'
import { GridFiles } from './grid-files.ts'

export interface KeyOptions {
  readonly take?: true
  readonly forget?: true
}

/** `roost fs key`: the key to an encrypted volume goes from one member to another by their own hands. */
export async function key(
  context: CommandContext,
  volume: string,
  { take, forget }: KeyOptions,
  input: AsyncIterable<Uint8Array> = process.stdin,
): Promise<void> {
  if (forget) return context.keys.remove(volume)
  if (take) return takeKey(context, volume, keyOfText((await text(input)).trim()))
  const known = await context.keys.get(volume)
  if (!known) throw new RoostError('KEY_REQUIRED', `no key to ${volume} is known here`)
  context.output.document({ volume, key: textOfKey(known) })
  context.output.line(textOfKey(known))
}

async function takeKey(context: CommandContext, volume: string, given: Uint8Array): Promise<void> {
  const { keyId } = await new GridFiles(context).ask<VolumeReport>(`/volumes/${volume}`)
  if (keyId === undefined) throw new RoostError('USAGE', `${volume} is not encrypted`)
  if (keyId !== idOf(given)) throw new RoostError('KEY_REQUIRED', `that is not the key to ${volume}`)
  await requireNoKey(context, volume)
  await context.keys.add(volume, given)
}

/** Whoever has a key to a volume never writes plain text into one of its name. */
export async function requireNoKey({ keys }: Pick<CommandContext, 'keys'>, volume: string): Promise<void> {
  if (await keys.get(volume))
    throw new RoostError('CONFLICT', `a key to a volume named ${volume} is here already`, {
      hint: `\`roost fs key ${volume} --forget\`, if that volume is gone`,
    })
}

/** Keeps a new key before anything is encrypted with it. */
export async function withNewKey<Result>(
  { keys }: Pick<CommandContext, 'keys'>,
  volume: string,
  make: (keyId: string) => Promise<Result>,
): Promise<Result> {
  const drawn = drawKey()
  await keys.add(volume, drawn)
  try {
    return await make(idOf(drawn))
  } catch (thrown) {
    if (asRoostError(thrown).certain) await keys.remove(volume)
    throw thrown
  }
}

function idOf(given: Uint8Array): string {
  return Buffer.from(volumeCipher.idOf(given)).toString('hex')
}
