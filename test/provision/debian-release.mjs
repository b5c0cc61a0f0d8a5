/** Packages of another release or architecture of Debian. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export function text(command, ...words) {
  const ended = spawnSync(command, words, { encoding: 'utf8', env: { ...process.env, LC_ALL: 'C' } });
  if (ended.status !== 0) throw new Error(`${command} ${words.join(' ')}: ${ended.stderr}`);
  return ended.stdout;
}

/** Options of apt for another release of Debian, with lists of its own in `scratch`: from the mirror in use, or where old releases go. */
export function aptFor({ release, architecture = 'amd64' }, scratch) {
  const [mirror] = text('apt-get', 'indextargets', '--format', '$(REPO_URI)', 'Created-By: Packages', 'Label: Debian').split('\n');
  const settings = {
    'Dir::Etc::SourceList': join(scratch, 'sources.list'),
    'Dir::State::Lists': join(scratch, 'lists'),
    'APT::Architecture': architecture,
    'APT::Architectures': architecture,
  };
  const none = ['Dir::Etc::SourceParts=-', 'Dir::Cache::pkgcache=', 'Dir::Cache::srcpkgcache=', 'APT::Sandbox::User=root'];
  const options = [...Object.entries(settings).map((setting) => setting.join('=')), ...none].flatMap((option) => ['-o', option]);
  mkdirSync(join(settings['Dir::State::Lists'], 'partial'), { recursive: true });
  let refusal;
  for (const place of new Set([mirror || 'http://deb.debian.org/debian', 'http://archive.debian.org/debian'])) {
    writeFileSync(
      settings['Dir::Etc::SourceList'],
      `deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${place} ${release} main\n`,
    );
    try {
      text('apt-get', ...options, 'update', '-qq');
      return options;
    } catch (error) {
      refusal = error;
    }
  }
  throw refusal;
}
