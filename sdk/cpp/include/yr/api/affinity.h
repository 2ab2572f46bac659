// Rules for where work goes, by the labels of nodes ("Resource") or of the instances on them ("Instance").
//
//     options.AddAffinity(YR::ResourceRequiredAffinity(YR::LabelInOperator("zone", {"a", "b"})));
//
// The derived classes only fill in their base, so slicing them loses nothing.
#pragma once

#include <list>
#include <string>

#include "yr/api/constant.h"

namespace YR {

/// A test of one label.
class LabelOperator {
public:
    LabelOperator() = delete;
    LabelOperator(const std::string &type, const std::string &key, const std::list<std::string> &values)
        : type_(type), key_(key), values_(values) {}
    LabelOperator(const std::string &type, const std::string &key) : type_(type), key_(key) {}

    std::string GetOperatorType() const { return type_; }
    std::string GetKey() const { return key_; }
    std::list<std::string> GetValues() const { return values_; }

private:
    std::string type_;
    std::string key_;
    std::list<std::string> values_;
};

class LabelInOperator : public LabelOperator {
public:
    LabelInOperator(const std::string &key, const std::list<std::string> &values)
        : LabelOperator(LABEL_IN, key, values) {}
};

class LabelNotInOperator : public LabelOperator {
public:
    LabelNotInOperator(const std::string &key, const std::list<std::string> &values)
        : LabelOperator(LABEL_NOT_IN, key, values) {}
};

class LabelExistsOperator : public LabelOperator {
public:
    LabelExistsOperator(const std::string &key) : LabelOperator(LABEL_EXISTS, key) {}
};

class LabelDoesNotExistOperator : public LabelOperator {
public:
    LabelDoesNotExistOperator(const std::string &key) : LabelOperator(LABEL_DOES_NOT_EXIST, key) {}
};

/// A rule, which a node meets if it passes all the tests.
class Affinity {
public:
    Affinity() = delete;
    Affinity(const std::string &kind, const std::string &type, const std::list<LabelOperator> &operators)
        : kind_(kind), type_(type), operators_(operators) {}
    Affinity(const std::string &kind, const std::string &type, const std::list<LabelOperator> &operators,
             const std::string &affinityScope)
        : kind_(kind), type_(type), operators_(operators), scope_(affinityScope) {}

    std::string GetAffinityKind() const { return kind_; }
    std::string GetAffinityType() const { return type_; }
    std::list<LabelOperator> GetLabelOperators() const { return operators_; }
    std::string GetAffinityScope() const { return scope_; }
    void SetAffinityScope(const std::string &affinityScope) { scope_ = affinityScope; }

private:
    std::string kind_;
    std::string type_;
    std::list<LabelOperator> operators_;
    std::string scope_;
};

#define YR_DEFINE_AFFINITY(Name, kind, type)                                         \
    class Name : public Affinity {                                                   \
    public:                                                                          \
        Name(const LabelOperator &test) : Affinity(kind, type, {test}) {}            \
        Name(const std::list<LabelOperator> &tests) : Affinity(kind, type, tests) {} \
    }

YR_DEFINE_AFFINITY(ResourcePreferredAffinity, RESOURCE, PREFERRED);
YR_DEFINE_AFFINITY(ResourcePreferredAntiAffinity, RESOURCE, PREFERRED_ANTI);
YR_DEFINE_AFFINITY(ResourceRequiredAffinity, RESOURCE, REQUIRED);
YR_DEFINE_AFFINITY(ResourceRequiredAntiAffinity, RESOURCE, REQUIRED_ANTI);
YR_DEFINE_AFFINITY(InstancePreferredAffinity, INSTANCE, PREFERRED);
YR_DEFINE_AFFINITY(InstancePreferredAntiAffinity, INSTANCE, PREFERRED_ANTI);
YR_DEFINE_AFFINITY(InstanceRequiredAffinity, INSTANCE, REQUIRED);
YR_DEFINE_AFFINITY(InstanceRequiredAntiAffinity, INSTANCE, REQUIRED_ANTI);

#undef YR_DEFINE_AFFINITY

}  // namespace YR
