//! Applies the edits of MCP pins and grants, and deletes those whose server or key has changed.

use super::Transaction;
use crate::catalog::kinds::UndoRecord;
use crate::{Credential, McpEdit, ObjectId, Rejection};
use quorate_domain::Name;

impl Transaction<'_> {
    pub(super) fn edit_mcp(&mut self, name: Name, edit: McpEdit) -> Result<(), Rejection> {
        let (object, tables) = (ObjectId::McpServer(name.clone()), &self.catalog.mcp);
        let Some(server) = tables.servers.get(&name) else { return Err(Rejection::Missing { object }) };
        if let McpEdit::PutGrant { key, .. } = &edit {
            self.unrevoked_key(*key, crate::Expected::Any)?;
        }
        if let Some(problem) = tables.conflict(&server.spec, &edit, self.at) {
            return Err(Rejection::Invalid { object, problem });
        }
        self.mcp_edits.push((name, edit));
        Ok(())
    }

    /// Returns the data key that a server has after this command.
    pub(super) fn data_key_of(&self, server: &Name) -> Option<&Credential> {
        let mut edits = self.mcp_edits.iter().rev().filter(|(name, _)| name == server);
        let new =
            edits.find_map(
                |(_, it)| if let McpEdit::SetDataKey { data_key, .. } = it { Some(data_key) } else { None },
            );
        new.or_else(|| Some(&self.catalog.mcp.grants.get(server)?.data_key))
    }

    pub(super) fn commit_mcp_edits(&mut self) {
        let (tables, keys) = (&mut self.catalog.mcp, &self.catalog.keys);
        for (server, edit) in self.mcp_edits.drain(..) {
            tables.write(server, edit, self.at, self.revision);
        }
        for record in &self.undo_log {
            if let UndoRecord::McpServer(name, before) = record {
                let versions = tables.servers.get(name).zip(before.as_ref());
                if !versions.is_some_and(|(now, _)| now.spec.pin_tools) {
                    tables.pins.remove(name);
                }
                if !versions.is_some_and(|(now, before)| now.spec.takes_grants_of(&before.spec)) {
                    tables.grants.remove(name);
                }
            } else if let UndoRecord::Key(id, Some(before)) = record
                && let Some(now) = keys.get(id)
                // The person who rotates a key learns its secret, and may not be its user.
                && (now.is_revoked() || now.digest != before.digest || now.spec.owner.user != before.spec.owner.user)
            {
                for grants in tables.grants.values_mut() {
                    grants.by_key.remove(id);
                    grants.logouts.remove(id);
                }
            }
        }
    }
}
