//! The membership itself: one table, changed by commands alone.

use crate::model::command::{Admission, Command, Founding, NodeStarted, Outcome};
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
/// The level of a cluster before it is founded: then it is the highest that its founder knows.
const FIRST_LEVEL: u32 = 1;

/// Who belongs to the cluster, and who may come in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    cluster: Option<ClusterId>,
    lineage: u32,
    level: u32,
    last_id: u64,
    nodes: BTreeMap<NodeId, NodeRecord>,
    /// Storages of nodes that were removed.
    retired: BTreeSet<StorageId>,
    /// Who left without having said that it had drained, and when: if it is cut off, it does not know. Until somebody has seen to it that it is off.
    unheard: BTreeMap<NodeId, LogTime>,
    tokens: Tokens,
    authority: Option<Authority>,
    /// Raised by whatever could make a plan untrue.
    revision: u64,
    /// Who should vote. Raft's membership follows.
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
    /// The cluster, once it is founded.
    #[must_use]
    pub const fn cluster(&self) -> Option<ClusterId> {
        self.cluster
    }

    /// How often the cluster was recovered from the loss of its quorum, and one: whoever is of an older lineage is out.
    #[must_use]
    pub const fn lineage(&self) -> u32 {
        self.lineage
    }

    /// The level of what is written (docs/adr/0025-levels.md).
    #[must_use]
    pub const fn level(&self) -> u32 {
        self.level
    }

    /// The member with this id.
    #[must_use]
    pub fn get(&self, node: NodeId) -> Option<&NodeRecord> {
        self.nodes.get(&node)
    }

    /// Whether the id was given, and its node is no member any more.
    #[must_use]
    pub fn is_gone(&self, node: NodeId) -> bool {
        node.get() <= self.last_id && !self.nodes.contains_key(&node)
    }

    /// All ids that were ever given, also to nodes that have left.
    pub fn issued_ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (1..=self.last_id).map(NodeId::new)
    }

    /// Nodes that belonged to the cluster at that time or later and left without having said that they had drained. One that runs still, cut off
    /// from all others, does not know that it left. Not those of which somebody has said that they are off.
    pub fn removed_undrained(&self, since: LogTime) -> impl Iterator<Item = NodeId> {
        self.unheard.iter().filter(move |(_, left)| **left >= since).map(|(node, _)| *node)
    }

    /// All members, by id.
    pub fn iter(&self) -> impl Iterator<Item = (NodeId, &NodeRecord)> {
        self.nodes.iter().map(|(id, record)| (*id, record))
    }

    /// The member that is called so.
    #[must_use]
    pub fn by_name(&self, name: &str) -> Option<NodeId> {
        self.nodes.iter().find(|(_, record)| record.name.as_str() == name).map(|(id, _)| *id)
    }

    /// The newcomer that is about to take a member's place, if one has come.
    #[must_use]
    pub fn successor(&self, node: NodeId) -> Option<NodeId> {
        self.nodes.iter().find(|(_, record)| record.replaces == Some(node)).map(|(id, _)| *id)
    }

    /// What plans are made at: raised by each change of standing, seats, members or settings.
    #[must_use]
    pub const fn revision(&self) -> u64 {
        self.revision
    }

    /// Who should vote.
    #[must_use]
    pub const fn voters(&self) -> &BTreeSet<NodeId> {
        &self.voters
    }

    /// What the autopilot goes by.
    #[must_use]
    pub const fn autopilot(&self) -> &AutopilotSettings {
        &self.autopilot
    }

    /// The latest changes.
    #[must_use]
    pub const fn events(&self) -> &Events {
        &self.events
    }

    /// The join tokens.
    #[must_use]
    pub const fn tokens(&self) -> &Tokens {
        &self.tokens
    }

    /// The certificate authority, once the cluster is founded.
    #[must_use]
    pub const fn authority(&self) -> Option<&Authority> {
        self.authority.as_ref()
    }

    /// Who was left behind when the cluster was recovered.
    #[must_use]
    pub const fn fence(&self) -> &Fence {
        &self.fence
    }

    /// Applies a command. Total and deterministic.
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

    fn admit(&mut self, at: LogTime, admission: Admission) -> Result<NodeId, Rejection> {
        if self.cluster.is_none() {
            return Err(Rejection::NotFounded);
        }
        if self.retired.contains(&admission.storage) {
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

    /// Answers who asks with the storage of a member. A token gives nobody the place of a node that exists: one that has started must
    /// have the key that it had last, and gets a certificate for that key and nothing else.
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
        // Its first answer was lost. The token that let it in has paid for that.
        if record.token == Some(token) {
            self.tokens.check(at, token)?;
        } else {
            self.tokens.spend(at, token)?;
            record.token = Some(token);
        }
        self.update_profile(node, profile);
        Ok(node)
    }

    /// Enters a newcomer, in the place of another if it comes for that.
    fn add_joiner(
        &mut self,
        at: LogTime,
        (storage, token): (StorageId, TokenId),
        profile: Profile,
        old: Option<NodeId>,
    ) -> NodeId {
        self.revision += 1;
        let before = old.and_then(|old| self.label(old));
        // The name goes over at once: whoever asks for it means the machine that works.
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

    /// The member whose place this newcomer comes for: one that is to be replaced, and that nobody replaces yet.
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

    /// A fresh directory under the name or at the address of a member was wiped: that member's place is not given away in silence.
    fn check_name_and_address(&self, old: Option<NodeId>, profile: &Profile) -> Result<(), Rejection> {
        self.check_name(old, profile.name.as_ref())?;
        let is_there = |record: &NodeRecord| record.profile.peer_address == profile.peer_address;
        let taken = self.nodes.iter().find(|(id, record)| Some(**id) != old && is_there(record));
        taken.map_or(Ok(()), |(id, _)| Err(Rejection::AddressTaken(*id)))
    }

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

    /// Notes what a node says of itself. The name of another member stays with that one, and this one is called what it was: id and storage
    /// say who it is, and a file that was copied to all nodes must stop none.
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
        // The same command again: its first answer was lost.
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

    /// Notes what a node did by itself.
    fn record_node_event(&mut self, at: LogTime, node: NodeId, kind: impl FnOnce(NodeLabel) -> EventKind) {
        let Some(label) = self.label(node) else { return };
        let by = Requester { actor: label.name.to_string(), reason: None };
        self.events.record(at, by, kind(label));
    }

    fn label(&self, node: NodeId) -> Option<NodeLabel> {
        self.nodes.get(&node).map(|record| NodeLabel { id: node, name: record.name.clone() })
    }

    /// What people call the node: what it says, or its number.
    fn name_of(&self, id: NodeId, profile: &Profile) -> Name {
        profile.name.clone().unwrap_or_else(|| self.default_name(id))
    }

    /// `node-2`, or `node-2-2` if another member is called that: no two have one name.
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
