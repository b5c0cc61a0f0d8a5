/** The manifest of docs/operating/mount.md. */
import { readSource } from '../architecture/sources.ts';

export const MOUNT_POD: string = /```yaml\n(.*?)```/s.exec(readSource('docs/operating/mount.md'))?.[1] ?? '';
