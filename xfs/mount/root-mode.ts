import { ROOT, type Metadata } from '../protocol/index.ts'
import type { Inode, Session } from './session/index.ts'

/** Keeps a private volume closed. `rsync -a`, `cp -a` and `tar` give their destination the mode of their source. */
export function keepingRootClosed(session: Session, { id, stat }: Inode, metadata: Metadata): Metadata {
  const { mode } = metadata
  if (id !== ROOT || mode === undefined || (stat.mode & 0o007) !== 0 || (mode & ~stat.mode & 0o077) === 0)
    return metadata
  session.log("the volume's root stays closed to other members; share it with `roost fs chmod`")
  return { ...metadata, mode: mode & (stat.mode | ~0o077) }
}
