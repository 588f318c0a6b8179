//! The membership table, and the commands that admit nodes and record their starts, certificates and levels.

use crate::data_types::command::{Admission, Command, Founding, NodeStarted, Outcome};
use crate::{
    Authority, AutopilotSettings, Certificate, Eligibility, EventKind, Events, Fence, NodeLabel, NodeRecord,
    NodeState, Profile, Rejection, Requester, Root, RootId, STARTS_PER_MOVE, StorageId, Successor, TokenId,
    Tokens,
};
use quorate_domain::{BootId, ClusterId, LogTime, Name, NodeId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The lineage of a cluster that was never recovered.
pub const FIRST_LINEAGE: u32 = 1;
/// The format level before a cluster is founded. Founding sets the highest level that the founder supports.
const FIRST_LEVEL: u32 = 1;

/// The replicated table of a cluster's nodes, voters, join tokens and root certificates. Only [`Self::apply`]
/// changes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    cluster: Option<ClusterId>,
    lineage: u32,
    level: u32,
    /// The highest node id issued so far. It never decreases, so no id is reused (M1).
    last_id: u64,
    nodes: BTreeMap<NodeId, NodeRecord>,
    /// The data directories of removed nodes. They can never join again (M2).
    retired: BTreeSet<StorageId>,
    /// The nodes that were removed without reporting a finished drain, with the time of removal. A
    /// partitioned node does not learn of its removal, so it is listed until an operator confirms that it is
    /// off.
    unheard: BTreeMap<NodeId, LogTime>,
    tokens: Tokens,
    authority: Option<Authority>,
    /// A counter that rises with every change that could invalidate a plan (M4).
    revision: u64,
    /// The desired voters. Raft's configuration follows this set.
    voters: BTreeSet<NodeId>,
    autopilot: AutopilotSettings,
    events: Events,
    fence: Fence,
}

impl Default for Membership {
    fn default() -> Self {
        Self {
            cluster: None,
            lineage: FIRST_LINEAGE,
            level: FIRST_LEVEL,
            last_id: 0,
            nodes: BTreeMap::new(),
            retired: BTreeSet::new(),
            unheard: BTreeMap::new(),
            tokens: Tokens::default(),
            authority: None,
            revision: 0,
            voters: BTreeSet::new(),
            autopilot: AutopilotSettings::default(),
            events: Events::default(),
            fence: Fence::default(),
        }
    }
}

impl Membership {
    /// Returns the cluster's id, or `None` before it is founded.
    #[must_use]
    pub const fn cluster(&self) -> Option<ClusterId> {
        self.cluster
    }

    /// Returns the lineage, which each forced recovery raises by one. Nodes of an older lineage are rejected.
    #[must_use]
    pub const fn lineage(&self) -> u32 {
        self.lineage
    }

    /// Returns the cluster's format level (docs/adr/0025-levels.md).
    #[must_use]
    pub const fn level(&self) -> u32 {
        self.level
    }

    /// Returns the member with this id.
    #[must_use]
    pub fn get(&self, node: NodeId) -> Option<&NodeRecord> {
        self.nodes.get(&node)
    }

    /// Returns whether the id was issued, and its node is no longer a member.
    #[must_use]
    pub fn is_gone(&self, node: NodeId) -> bool {
        node.get() <= self.last_id && !self.nodes.contains_key(&node)
    }

    /// Returns whether the data directory belonged to a node that was removed.
    #[must_use]
    pub fn is_retired(&self, storage: StorageId) -> bool {
        self.retired.contains(&storage)
    }

    /// Returns every id issued so far, including those of removed nodes and those that a recovery skipped.
    pub fn issued_ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (1..=self.last_id).map(NodeId::new)
    }

    /// Returns the nodes that were removed at or after `since` without reporting a finished drain, except
    /// those confirmed to be off. Such a node may still be running behind a partition, unaware of its
    /// removal.
    pub fn removed_undrained(&self, since: LogTime) -> impl Iterator<Item = NodeId> {
        self.unheard.iter().filter(move |(_, left)| **left >= since).map(|(node, _)| *node)
    }

    /// Returns all members, ordered by id.
    pub fn iter(&self) -> impl Iterator<Item = (NodeId, &NodeRecord)> {
        self.nodes.iter().map(|(id, record)| (*id, record))
    }

    /// Returns the id of the member with this name.
    #[must_use]
    pub fn by_name(&self, name: &str) -> Option<NodeId> {
        self.nodes.iter().find(|(_, record)| record.name.as_str() == name).map(|(id, _)| *id)
    }

    /// Returns the node that has joined to replace `node`, if there is one.
    #[must_use]
    pub fn successor(&self, node: NodeId) -> Option<NodeId> {
        self.nodes.iter().find(|(_, record)| record.replaces == Some(node)).map(|(id, _)| *id)
    }

    /// Returns the revision that plans are made against. It rises with each change of members, node states,
    /// voters or settings.
    #[must_use]
    pub const fn revision(&self) -> u64 {
        self.revision
    }

    /// Returns the desired voters. Raft's configuration follows this set.
    #[must_use]
    pub const fn voters(&self) -> &BTreeSet<NodeId> {
        &self.voters
    }

    /// Returns the autopilot's settings.
    #[must_use]
    pub const fn autopilot(&self) -> &AutopilotSettings {
        &self.autopilot
    }

    /// Returns the log of recent changes.
    #[must_use]
    pub const fn events(&self) -> &Events {
        &self.events
    }

    /// Returns the join tokens.
    #[must_use]
    pub const fn tokens(&self) -> &Tokens {
        &self.tokens
    }

    /// Returns the certificate authority, or `None` before the cluster is founded.
    #[must_use]
    pub const fn authority(&self) -> Option<&Authority> {
        self.authority.as_ref()
    }

    /// Returns the nodes that forced recoveries have excluded.
    #[must_use]
    pub const fn fence(&self) -> &Fence {
        &self.fence
    }

    /// Applies a committed command. Every command has an outcome, and it is the same on every replica (I9).
    pub fn apply(&mut self, at: LogTime, command: Command) -> Outcome {
        let done = match command {
            Command::Found(founding) => return self.found(at, founding),
            Command::Admit(admission) => match self.admit(at, admission) {
                Ok(node) => return Outcome::Admitted(node),
                Err(rejection) => Err(rejection),
            },
            Command::Introduce(started) => self.register_start(at, started),
            Command::CreateToken(new) => self.tokens.create(at, new),
            Command::WithdrawToken { token } => self.tokens.withdraw(token),
            Command::Certify { node, certificate } => self.certify(node, certificate),
            Command::Trust { node, root } => self.trust(node, root),
            Command::Rotate { root } => self.rotate(root),
            Command::Raise { from, to, actor, reason } => {
                self.raise((at, Requester { actor, reason }), from, to)
            }
            Command::Change(order) => self.apply_change(at, order),
            Command::Report { node, boot, report } => self.apply_drain_report(at, (node, boot), report),
            Command::Recover(recovery) => self.recover(at, recovery),
            Command::Refound(founding) => return self.refound(at, founding),
        };
        self.advance_rotation();
        done.map_or_else(Outcome::Rejected, |()| Outcome::Done)
    }

    fn found(&mut self, at: LogTime, founding: Founding) -> Outcome {
        if let Some(existing) = self.cluster {
            return Outcome::Founded(existing);
        }
        let Founding { cluster, storage, profile, root, starts, boot } = founding;
        self.cluster = Some(cluster);
        self.level = profile.levels.max;
        self.authority = Some(Authority::new(root));
        let node = self.insert_node(at, (storage, None), profile);
        if let Some(record) = self.nodes.get_mut(&node) {
            (record.starts, record.boot) = (starts, boot);
        }
        self.voters.insert(node);
        self.record_node_event(at, node, EventKind::Founded);
        Outcome::Founded(cluster)
    }

    /// Admits a node. A data directory gets one id, and none after its node was removed (M2). A new node
    /// takes one use of its token (M5).
    fn admit(&mut self, at: LogTime, admission: Admission) -> Result<NodeId, Rejection> {
        if self.cluster.is_none() {
            return Err(Rejection::NotFounded);
        }
        if self.is_retired(admission.storage) {
            return Err(Rejection::Removed);
        }
        if !admission.profile.levels.supports(self.level) {
            return Err(Rejection::Level { level: self.level });
        }
        let is_known = |(_, record): &(&NodeId, &NodeRecord)| record.storage == admission.storage;
        if let Some(node) = self.nodes.iter().find(is_known).map(|(id, _)| *id) {
            return self.admit_again(at, node, admission);
        }
        let Admission { token, storage, profile, key: _ } = admission;
        let old = self.node_replaced_by(&profile);
        self.check_name_and_address(old, &profile)?;
        self.tokens.spend(at, token)?;
        Ok(self.add_joiner(at, (storage, token), profile, old))
    }

    /// Handles a join request from a data directory that already has a node id, and returns that id (M2).
    ///
    /// A token alone must not let a caller take over an existing node. Once the node has started, the caller
    /// must present the key of its latest certificate. It then gets a certificate for that key, and the
    /// record stays unchanged.
    fn admit_again(&mut self, at: LogTime, node: NodeId, again: Admission) -> Result<NodeId, Rejection> {
        let Admission { token, storage: _, profile, key } = again;
        let name_check = self.check_name(Some(node), profile.name.as_ref());
        let record = self.nodes.get_mut(&node).ok_or(Rejection::Unknown(node))?;
        if record.certificate.is_some_and(|certificate| certificate.key == key) {
            return self.tokens.check(at, token).map(|()| node);
        }
        if record.starts > 0 {
            return Err(Rejection::OtherKey(node));
        }
        name_check?;
        // The first response was lost. A retry with the same token costs no further use.
        if record.token == Some(token) {
            self.tokens.check(at, token)?;
        } else {
            self.tokens.spend(at, token)?;
            record.token = Some(token);
        }
        self.update_profile(node, profile);
        Ok(node)
    }

    /// Adds a joining node, as the successor of `old` if that is given.
    fn add_joiner(
        &mut self,
        at: LogTime,
        (storage, token): (StorageId, TokenId),
        profile: Profile,
        old: Option<NodeId>,
    ) -> NodeId {
        self.revision += 1;
        let before = old.and_then(|old| self.label(old));
        // The successor takes over the name at once, because a lookup by name should find the working
        // machine.
        if let Some(old) = old {
            let number = self.default_name(old);
            let namesake =
                self.nodes.get_mut(&old).filter(|record| profile.name.as_ref() == Some(&record.name));
            namesake.into_iter().for_each(|record| record.name = number.clone());
        }
        let node = self.insert_node(at, (storage, Some(token)), profile);
        if let Some(record) = self.nodes.get_mut(&node) {
            record.replaces = old;
        }
        match before {
            Some(before) => self.record_node_event(at, node, |node| EventKind::AdmittedFor(node, before)),
            None => self.record_node_event(at, node, EventKind::Admitted),
        }
        node
    }

    /// Returns the member that a joining node replaces. It must be marked for replacement and have no
    /// successor yet. A match by name or address comes first.
    fn node_replaced_by(&self, profile: &Profile) -> Option<NodeId> {
        let is_free = |old: NodeId| self.successor(old).is_none();
        let replaceable =
            || self.nodes.iter().filter(|(id, record)| record.replaced.is_some() && is_free(**id));
        let is_same = |record: &NodeRecord| {
            profile.name.as_ref() == Some(&record.name) || profile.peer_address == record.profile.peer_address
        };
        let namesake = replaceable().find(|(_, record)| is_same(record));
        let accepts_anyone =
            |record: &NodeRecord| record.replaced.is_some_and(|mark| mark.by == Successor::Anyone);
        let any = || replaceable().find(|(_, record)| accepts_anyone(record));
        namesake.or_else(any).map(|(id, _)| *id)
    }

    /// Rejects a new data directory that has the name or address of a member other than `old`. That member's
    /// directory was probably wiped, and it must not be replaced without an operator's request.
    fn check_name_and_address(&self, old: Option<NodeId>, profile: &Profile) -> Result<(), Rejection> {
        self.check_name(old, profile.name.as_ref())?;
        let is_there = |record: &NodeRecord| record.profile.peer_address == profile.peer_address;
        let taken = self.nodes.iter().find(|(id, record)| Some(**id) != old && is_there(record));
        taken.map_or(Ok(()), |(id, _)| Err(Rejection::AddressTaken(*id)))
    }

    /// Adds a record under the next unused id (M1), and returns that id.
    fn insert_node(
        &mut self,
        since: LogTime,
        (storage, token): (StorageId, Option<TokenId>),
        profile: Profile,
    ) -> NodeId {
        self.last_id += 1;
        let id = NodeId::new(self.last_id);
        let record = NodeRecord {
            storage,
            name: self.name_of(id, &profile),
            profile,
            since,
            token,
            starts: 0,
            boot: BootId::default(),
            certificate: None,
            trusts: None,
            standing: NodeState::Serving,
            ballot: Eligibility::Free,
            replaced: None,
            replaces: None,
        };
        self.nodes.insert(id, record);
        id
    }

    /// Records a node's start. It rejects a removed node, another data directory, an old copy, and a second
    /// process with the same start count (M2). A new start ends any drain (M6).
    fn register_start(&mut self, at: LogTime, started: NodeStarted) -> Result<(), Rejection> {
        let NodeStarted { node, storage, starts, boot, profile } = started;
        if self.is_gone(node) {
            return Err(Rejection::Removed);
        }
        let record = self.nodes.get(&node).ok_or(Rejection::Unknown(node))?;
        if record.storage != storage {
            return Err(Rejection::OtherStorage { node, storage: record.storage });
        }
        if crate::is_rolled_back(starts, record.starts) {
            return Err(Rejection::RolledBack { starts, known: record.starts });
        }
        if starts == record.starts && boot != record.boot {
            return Err(Rejection::Cloned);
        }
        let (is_new_start, was_serving) = (starts > record.starts, record.standing.is_serving());
        let was_moved = starts / STARTS_PER_MOVE > record.starts / STARTS_PER_MOVE;
        self.update_profile(node, profile);
        if let Some(record) = self.nodes.get_mut(&node) {
            (record.starts, record.boot) = (starts, boot);
            if is_new_start {
                record.standing = NodeState::Serving;
            }
        }
        if was_moved {
            self.revision += 1;
            self.record_node_event(at, node, EventKind::Moved);
        }
        if is_new_start && !was_serving {
            self.revision += 1;
            self.record_node_event(at, node, EventKind::Restarted);
        }
        Ok(())
    }

    fn check_name(&self, own: Option<NodeId>, name: Option<&Name>) -> Result<(), Rejection> {
        let Some(name) = name else { return Ok(()) };
        let other = self.nodes.iter().find(|(id, record)| record.name == *name && Some(**id) != own);
        other.map_or(Ok(()), |(id, _)| Err(Rejection::NameTaken(*id)))
    }

    /// Stores a node's profile. If another member has the requested name, the node keeps its previous name.
    ///
    /// The conflict is not an error, because id and data directory identify a node, and a configuration file
    /// that was copied to all nodes must not stop any of them.
    fn update_profile(&mut self, id: NodeId, profile: Profile) {
        let is_free = self.check_name(Some(id), profile.name.as_ref()).is_ok();
        let name = is_free.then(|| self.name_of(id, &profile));
        if let Some(record) = self.nodes.get_mut(&id) {
            record.name = name.unwrap_or_else(|| record.name.clone());
            record.profile = profile;
        }
    }

    fn certify(&mut self, node: NodeId, certificate: Certificate) -> Result<(), Rejection> {
        let record = self.nodes.get_mut(&node).ok_or(Rejection::Unknown(node))?;
        record.certificate = Some(certificate);
        Ok(())
    }

    fn trust(&mut self, node: NodeId, root: RootId) -> Result<(), Rejection> {
        let record = self.nodes.get_mut(&node).ok_or(Rejection::Unknown(node))?;
        record.trusts = Some(root);
        Ok(())
    }

    fn rotate(&mut self, root: Root) -> Result<(), Rejection> {
        self.authority.as_mut().ok_or(Rejection::NotFounded)?.begin(root)
    }

    fn raise(&mut self, (at, by): (LogTime, Requester), from: u32, to: u32) -> Result<(), Rejection> {
        let level = self.level;
        // This is a retry whose first response was lost.
        if to == level && from < level {
            return Ok(());
        }
        if from != level {
            return Err(Rejection::LevelMoved { level });
        }
        if to != level + 1 {
            return Err(Rejection::LevelSkipped { level, to });
        }
        let unfit = self.nodes.iter().find(|(_, record)| !record.profile.levels.supports(to));
        if let Some((node, record)) = unfit {
            let (node, release) = (*node, record.profile.release.clone());
            return Err(Rejection::LevelUnknown { node, release, to });
        }
        self.level = to;
        self.revision += 1;
        self.events.record(at, by, EventKind::Raised { from, to });
        Ok(())
    }

    /// Records an event with the node itself as the actor.
    fn record_node_event(&mut self, at: LogTime, node: NodeId, kind: impl FnOnce(NodeLabel) -> EventKind) {
        let Some(label) = self.label(node) else { return };
        let by = Requester { actor: label.name.to_string(), reason: None };
        self.events.record(at, by, kind(label));
    }

    fn label(&self, node: NodeId) -> Option<NodeLabel> {
        self.nodes.get(&node).map(|record| NodeLabel { id: node, name: record.name.clone() })
    }

    /// Returns the name in the profile, or else the default name.
    fn name_of(&self, id: NodeId, profile: &Profile) -> Name {
        profile.name.clone().unwrap_or_else(|| self.default_name(id))
    }

    /// Returns `node-2`, or `node-2-2` and so on if another member has that name.
    fn default_name(&self, id: NodeId) -> Name {
        let more = (2_u64..).map(|number| format!("node-{id}-{number}"));
        let names = std::iter::once(format!("node-{id}")).chain(more);
        let mut names = names.map(|name| name.parse().expect("`node-` and digits form a valid name"));
        names
            .find(|name| self.check_name(Some(id), Some(name)).is_ok())
            .expect("there are fewer members than numbers")
    }

    fn advance_rotation(&mut self) {
        let Some(authority) = &mut self.authority else { return };
        let was_rotating = authority.next().is_some();
        authority.advance(self.nodes.values());
        if was_rotating && authority.next().is_none() {
            self.tokens.retain_for_root(authority.signer().id());
        }
    }
}

mod apply_change;
mod forced_recovery;
#[cfg(test)]
pub(crate) mod tests;
