/** The pages under /access. */
import type { JSX } from 'react';
import { Navigate, Route, Routes } from 'react-router';
import { EntityPage } from './entity-page.tsx';
import { ExplainPage } from './explain-page.tsx';
import { KINDS } from './iam.ts';
import { ListPage } from './list-page.tsx';
import { MyKeysPage } from './my-keys-page.tsx';

export function AccessRoutes(): JSX.Element {
  return (
    <Routes>
      {(['user', 'group', 'role', 'policy'] as const).map((kind) => (
        <Route key={kind} path={KINDS[kind].plural}>
          <Route index element={<ListPage key={kind} kind={kind} />} />
          <Route path=":name" element={<EntityPage key={kind} kind={kind} />} />
        </Route>
      ))}
      <Route path="keys" element={<MyKeysPage />} />
      <Route path="explain" element={<ExplainPage />} />
      <Route path="*" element={<Navigate to="/access/keys" replace />} />
    </Routes>
  );
}
