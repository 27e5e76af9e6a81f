import { useLayoutEffect, useState } from 'preact/hooks'
import { toastError } from '../../ui/index.ts'
import type { Location } from './paths.ts'
import { uploadDropped } from './upload-sources.ts'

/**
 * Uploads the files and folders that are dropped on the window, unless there is a `refusal`. Returns whether some are
 * being dragged over it.
 */
export function useFileDrop({ volume, path }: Location, refusal: string | undefined): boolean {
  const [depth, setDepth] = useState(0)
  useLayoutEffect(() => {
    const abort = new AbortController()
    const onDrag = (event: DragEvent): void => {
      if (!event.dataTransfer?.types.includes('Files')) return
      // By default, the browser leaves the console to open the file.
      event.preventDefault()
      if (event.type === 'dragenter') setDepth((before) => before + 1)
      if (event.type === 'dragleave') setDepth((before) => Math.max(0, before - 1))
      if (event.type !== 'drop') return
      setDepth(0)
      if (refusal === undefined) uploadDropped(event.dataTransfer, { volume, path }).catch(toastError)
      else toastError(new Error(refusal))
    }
    for (const type of ['dragenter', 'dragover', 'dragleave', 'drop'] as const)
      addEventListener(type, onDrag, { signal: abort.signal })
    return () => abort.abort()
  }, [volume, path, refusal])
  return depth > 0
}
